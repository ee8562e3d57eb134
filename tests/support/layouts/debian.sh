# Debian's package. Source: the unit in etcd-server of Debian 13.
# The package configures no TLS. An operator has added only the URLs.
etcd_user
binary /usr/bin/etcd
install -d -o etcd -g etcd -m 700 /var/lib/etcd
cat > /etc/default/etcd <<END
ETCD_NAME="db$NUMBER"
ETCD_INITIAL_CLUSTER="$(members db http)"
ETCD_INITIAL_ADVERTISE_PEER_URLS="http://$ADDRESS:2380"
ETCD_LISTEN_PEER_URLS="http://$ADDRESS:2380"
ETCD_ADVERTISE_CLIENT_URLS="http://$ADDRESS:2379"
ETCD_LISTEN_CLIENT_URLS="http://$ADDRESS:2379,http://127.0.0.1:2379"
END
service /lib/systemd/system <<'END'
Type=notify
User=etcd
Environment=DAEMON_ARGS= ETCD_NAME=%H ETCD_DATA_DIR=/var/lib/etcd/default
EnvironmentFile=-/etc/default/%p
ExecStart=/usr/bin/etcd $DAEMON_ARGS
Restart=on-abnormal
END
