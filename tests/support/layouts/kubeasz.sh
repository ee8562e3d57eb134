# kubeasz. Source: easzlab/kubeasz 2547bf3, roles/etcd and example/config.yml.
# The member runs as root with flags only: an empty wal-dir, no client-cert-auth, and a listener without TLS on loopback.
tls=/etc/kubernetes/ssl
binary /opt/kube/bin/etcd
issue $tls/etcd.pem $tls/etcd-key.pem etcd serverAuth,clientAuth
cp ca.crt $tls/ca.pem
install -d -m 700 /var/lib/etcd
service /etc/systemd/system <<END
Type=notify
WorkingDirectory=/var/lib/etcd
ExecStart=/opt/kube/bin/etcd \\
  --name=etcd-$NUMBER --data-dir=/var/lib/etcd --wal-dir= \\
  --initial-cluster=$(members etcd-) --initial-cluster-state=new --initial-cluster-token=etcd-cluster-0 \\
  --initial-advertise-peer-urls=https://$ADDRESS:2380 --listen-peer-urls=https://$ADDRESS:2380 \\
  --advertise-client-urls=https://$ADDRESS:2379 --listen-client-urls=https://$ADDRESS:2379,http://127.0.0.1:2379 \\
  --cert-file=$tls/etcd.pem --key-file=$tls/etcd-key.pem --trusted-ca-file=$tls/ca.pem \\
  --peer-cert-file=$tls/etcd.pem --peer-key-file=$tls/etcd-key.pem --peer-trusted-ca-file=$tls/ca.pem \\
  --auto-compaction-mode=periodic --auto-compaction-retention=1 --snapshot-count=50000 \\
  --max-request-bytes=10485760 --quota-backend-bytes=8589934592
Restart=always
END
