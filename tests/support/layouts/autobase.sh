# autobase on dedicated etcd hosts. Source: vitabaks/autobase d10e6755, automation/roles/etcd, common and tls_certificate.
# A shell starts the member, the values are quoted, and client-cert-auth is off. The real keys have 4096 bits, which take too
# long to generate here.
tls=/etc/etcd/tls
etcd_user
binary /usr/local/bin/etcd
install -d -o etcd -g etcd -m 750 /etc/etcd
install -d -o etcd -g etcd -m 700 /var/lib/etcd
issue $tls/server.crt $tls/server.key etcd clientAuth,serverAuth
cp ca.crt $tls
chmod 400 $tls/server.key
cat > /etc/etcd/etcd.conf <<END
ETCD_NAME="pgnode$NUMBER"
ETCD_DATA_DIR="/var/lib/etcd"
ETCD_INITIAL_CLUSTER="$(members pgnode)"
ETCD_INITIAL_CLUSTER_STATE="new"
ETCD_INITIAL_CLUSTER_TOKEN="etcd-postgres"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$ADDRESS:2380"
ETCD_LISTEN_PEER_URLS="https://$ADDRESS:2380"
ETCD_ADVERTISE_CLIENT_URLS="https://$ADDRESS:2379"
ETCD_LISTEN_CLIENT_URLS="https://$ADDRESS:2379,https://127.0.0.1:2379"
ETCD_HEARTBEAT_INTERVAL="1000"
ETCD_ELECTION_TIMEOUT="5000"
ETCD_INITIAL_ELECTION_TICK_ADVANCE="false"
ETCD_AUTO_COMPACTION_RETENTION="1"
ETCD_TLS_MIN_VERSION="TLS1.2"
ETCD_CERT_FILE="$tls/server.crt"
ETCD_KEY_FILE="$tls/server.key"
ETCD_TRUSTED_CA_FILE="$tls/ca.crt"
ETCD_CLIENT_CERT_AUTH="false"
ETCD_PEER_CERT_FILE="$tls/server.crt"
ETCD_PEER_KEY_FILE="$tls/server.key"
ETCD_PEER_TRUSTED_CA_FILE="$tls/ca.crt"
ETCD_PEER_CLIENT_CERT_AUTH="false"
END
chown -R etcd:etcd /etc/etcd
service /etc/systemd/system <<'END'
Type=notify
User=etcd
WorkingDirectory=/var/lib/etcd
EnvironmentFile=-/etc/etcd/etcd.conf
ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/local/bin/etcd"
Restart=on-failure
END
