# Kubespray with etcd_deployment_type "host". Source: kubernetes-sigs/kubespray 46dbdd399, roles/etcd and roles/etcd_defaults.
# The member runs as root, although the user etcd owns its certificates. The CA's key is stored beside them.
tls=/etc/ssl/etcd/ssl
member=$tls/member-node$NUMBER
etcd_user
binary /usr/local/bin/etcd
issue $member.pem $member-key.pem etcd-member-node$NUMBER clientAuth,serverAuth
# Current OpenSSL, which Kubespray calls, writes PKCS #8.
openssl pkey -in $member-key.pem -out pkcs8.key
mv pkcs8.key $member-key.pem
cp ca.crt $tls/ca.pem
cp ca.key $tls/ca-key.pem
chown -R etcd:root $tls
chmod 700 $tls
chmod 640 $tls/*
cat > /etc/etcd.env <<END
ETCD_NAME=etcd$NUMBER
ETCD_DATA_DIR=/var/lib/etcd
ETCD_INITIAL_CLUSTER=$(members etcd)
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_INITIAL_CLUSTER_TOKEN=k8s_etcd
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://$ADDRESS:2380
ETCD_LISTEN_PEER_URLS=https://$ADDRESS:2380
ETCD_ADVERTISE_CLIENT_URLS=https://$ADDRESS:2379
ETCD_LISTEN_CLIENT_URLS=https://$ADDRESS:2379,https://127.0.0.1:2379

# Tuning
ETCD_HEARTBEAT_INTERVAL=250
ETCD_ELECTION_TIMEOUT=5000
ETCD_AUTO_COMPACTION_RETENTION=8
ETCD_QUOTA_BACKEND_BYTES=2147483648
ETCD_MAX_REQUEST_BYTES=1572864
ETCD_MAX_SNAPSHOTS=5
ETCD_MAX_WALS=5
ETCD_METRICS=basic
ETCD_LOG_LEVEL=info
ETCD_PROXY=off
ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True
ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=5s

ETCD_CERT_FILE=$member.pem
ETCD_KEY_FILE=$member-key.pem
ETCD_TRUSTED_CA_FILE=$tls/ca.pem
ETCD_CLIENT_CERT_AUTH=true
ETCD_PEER_CERT_FILE=$member.pem
ETCD_PEER_KEY_FILE=$member-key.pem
ETCD_PEER_TRUSTED_CA_FILE=$tls/ca.pem
ETCD_PEER_CLIENT_CERT_AUTH=True
ETCDCTL_ENDPOINTS=https://127.0.0.1:2379
END
service /etc/systemd/system <<END
Type=notify
NotifyAccess=all
User=root
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
Restart=always
END
