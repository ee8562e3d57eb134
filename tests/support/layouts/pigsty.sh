# Pigsty. Source: pgsty/pigsty c73d321d, roles/etcd.
# The file has end-of-line comments and no client-cert-auth, and the certificate has no extended key usage. Pigsty then enables
# authentication, which is left to the test.
etcd_user
binary /usr/bin/etcd
install -d -o etcd -g etcd -m 750 /etc/etcd
install -d -o etcd -g etcd -m 770 /var/lib/etcd
install -d -o etcd -g etcd -m 700 /data/etcd
issue /etc/etcd/server.crt /etc/etcd/server.key etcd-$NUMBER ''
cp ca.crt /etc/etcd
cat > /etc/etcd/etcd.conf <<END
# Managed by Ansible
name: etcd-$NUMBER
data-dir: /data/etcd
initial-cluster: "$(members etcd-)"
initial-cluster-state: "new"
initial-cluster-token: "etcd"
initial-advertise-peer-urls: "https://$ADDRESS:2380"
listen-peer-urls: "https://$ADDRESS:2380"
advertise-client-urls: "https://$ADDRESS:2379"
listen-client-urls: "https://$ADDRESS:2379,https://127.0.0.1:2379"
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 8589934592   # 8 GiB
auto-compaction-mode: periodic
auto-compaction-retention: "24h"

client-transport-security: # for clients
  cert-file: "/etc/etcd/server.crt"
  key-file:  "/etc/etcd/server.key"
  trusted-ca-file: "/etc/etcd/ca.crt"

peer-transport-security: # the same files for peers
  cert-file: "/etc/etcd/server.crt"
  key-file:  "/etc/etcd/server.key"
  trusted-ca-file: "/etc/etcd/ca.crt"
END
chown etcd:etcd /etc/etcd/*
service /etc/systemd/system <<END
Type=notify
User=etcd
WorkingDirectory=/data/etcd
ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf
Restart=on-failure
END
