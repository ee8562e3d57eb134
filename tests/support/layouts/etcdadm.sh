# etcdadm. Source: kubernetes-sigs/etcdadm 34425651, constants/constants.go and certs/certs.go.
# The member runs as root, from the directory in which the provider links its own binaries.
tls=/etc/etcd/pki
binary /opt/bin/etcd
install -m 755 etcdctl /opt/bin/etcdctl
issue $tls/server.crt $tls/server.key host$NUMBER serverAuth,clientAuth
issue $tls/peer.crt $tls/peer.key host$NUMBER serverAuth,clientAuth
issue $tls/etcdctl-etcd-client.crt $tls/etcdctl-etcd-client.key host$NUMBER-etcdctl clientAuth
cp ca.crt ca.key $tls
cat > /etc/etcd/etcd.env <<END
ETCD_NAME=host$NUMBER
ETCD_DATA_DIR=/var/lib/etcd
ETCD_STRICT_RECONFIG_CHECK=true
ETCD_INITIAL_CLUSTER=$(members host)
ETCD_INITIAL_CLUSTER_TOKEN=5f0c2a7e
ETCD_INITIAL_CLUSTER_STATE=new

# Peers
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$ADDRESS:2380
ETCD_LISTEN_PEER_URLS=https://$ADDRESS:2380
ETCD_PEER_CERT_FILE=$tls/peer.crt
ETCD_PEER_KEY_FILE=$tls/peer.key
ETCD_PEER_TRUSTED_CA_FILE=$tls/ca.crt
ETCD_PEER_CLIENT_CERT_AUTH=true

# Clients
ETCD_ADVERTISE_CLIENT_URLS=https://$ADDRESS:2379
ETCD_LISTEN_CLIENT_URLS=https://$ADDRESS:2379,https://127.0.0.1:2379
ETCD_CERT_FILE=$tls/server.crt
ETCD_KEY_FILE=$tls/server.key
ETCD_TRUSTED_CA_FILE=$tls/ca.crt
ETCD_CLIENT_CERT_AUTH=true
END
service /etc/systemd/system <<END
Type=notify
EnvironmentFile=/etc/etcd/etcd.env
ExecStart=/opt/bin/etcd
TimeoutStartSec=0
Restart=on-failure
END
