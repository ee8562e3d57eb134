# A static pod of kubeadm. Source: kubernetes/kubernetes 0009808f5, cmd/kubeadm/app/phases/etcd/local.go.
# systemd stands in for the kubelet and the runtime: the member has its own root directory, two host paths and the host's network.
tls=/etc/kubernetes/pki/etcd
binary /var/lib/pod/usr/local/bin/etcd
issue $tls/server.crt $tls/server.key cp$NUMBER serverAuth,clientAuth
issue $tls/peer.crt $tls/peer.key cp$NUMBER serverAuth,clientAuth
issue $tls/healthcheck-client.crt $tls/healthcheck-client.key kube-etcd-healthcheck-client clientAuth
cp ca.crt ca.key $tls
install -d -m 700 /var/lib/etcd
service /etc/systemd/system <<END
RootDirectory=/var/lib/pod
BindPaths=/var/lib/etcd $tls
ExecStart=/usr/local/bin/etcd --name=cp$NUMBER --data-dir=/var/lib/etcd --snapshot-count=10000 \\
  --initial-cluster=$(members cp) --listen-metrics-urls=http://127.0.0.1:2381 \\
  --initial-advertise-peer-urls=https://$ADDRESS:2380 --listen-peer-urls=https://$ADDRESS:2380 \\
  --advertise-client-urls=https://$ADDRESS:2379 --listen-client-urls=https://127.0.0.1:2379,https://$ADDRESS:2379 \\
  --cert-file=$tls/server.crt --key-file=$tls/server.key --trusted-ca-file=$tls/ca.crt --client-cert-auth=true \\
  --peer-cert-file=$tls/peer.crt --peer-key-file=$tls/peer.key --peer-trusted-ca-file=$tls/ca.crt \\
  --peer-client-cert-auth=true
Restart=always
END
