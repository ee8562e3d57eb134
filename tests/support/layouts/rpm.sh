# The RPM package. Source: Fedora's etcd.spec for 3.5.0, and published copies of the package's unit.
# The package configures no TLS. An operator has added it, with a server certificate that is not valid for clients.
tls=/etc/pki/etcd
etcd_user
binary /usr/bin/etcd
install -d /etc/etcd
install -d -o etcd -g etcd -m 755 /var/lib/etcd
issue $tls/server.crt $tls/server.key server$NUMBER serverAuth
issue $tls/peer.crt $tls/peer.key peer$NUMBER serverAuth,clientAuth
cp ca.crt $tls
chown -R etcd:etcd $tls
cat > /etc/etcd/etcd.conf <<END
#[Member]
ETCD_NAME="db$NUMBER"
ETCD_DATA_DIR="/var/lib/etcd/default.etcd"
#ETCD_WAL_DIR=""
ETCD_LISTEN_PEER_URLS="https://$ADDRESS:2380"
ETCD_LISTEN_CLIENT_URLS="https://$ADDRESS:2379,https://127.0.0.1:2379"
#[Clustering]
ETCD_INITIAL_CLUSTER="$(members db)"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$ADDRESS:2380"
ETCD_ADVERTISE_CLIENT_URLS="https://$ADDRESS:2379"
ETCD_ENABLE_V2=""
#[Security]
ETCD_CERT_FILE="$tls/server.crt"
ETCD_KEY_FILE="$tls/server.key"
ETCD_TRUSTED_CA_FILE="$tls/ca.crt"
ETCD_CLIENT_CERT_AUTH="true"
ETCD_PEER_CERT_FILE="$tls/peer.crt"
ETCD_PEER_KEY_FILE="$tls/peer.key"
ETCD_PEER_TRUSTED_CA_FILE="$tls/ca.crt"
ETCD_PEER_CLIENT_CERT_AUTH="true"
END
service /usr/lib/systemd/system <<'END'
Type=notify
User=etcd
WorkingDirectory=/var/lib/etcd/
EnvironmentFile=-/etc/etcd/etcd.conf
ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"
Restart=on-failure
END
