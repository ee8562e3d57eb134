# Debian's real package, with its unit and its maintainer scripts. An operator has added TLS.
# Debian 12 has etcd 3.4, which cannot be taken over, so the binary is replaced.
tls=/etc/ssl/etcd
systemctl stop etcd
rm -rf /var/lib/etcd/default
binary /usr/bin/etcd
issue $tls/member.crt $tls/member.key member$NUMBER serverAuth,clientAuth
cp ca.crt $tls
chown -R etcd:etcd $tls
cat > /etc/default/etcd <<END
ETCD_NAME="db$NUMBER"
ETCD_INITIAL_CLUSTER="$(members db)"
ETCD_INITIAL_ADVERTISE_PEER_URLS="https://$ADDRESS:2380"
ETCD_LISTEN_PEER_URLS="https://$ADDRESS:2380"
ETCD_ADVERTISE_CLIENT_URLS="https://$ADDRESS:2379"
ETCD_LISTEN_CLIENT_URLS="https://$ADDRESS:2379,https://127.0.0.1:2379"
END
for prefix in ETCD ETCD_PEER; do
  printf '%s\n' CERT_FILE=$tls/member.crt KEY_FILE=$tls/member.key TRUSTED_CA_FILE=$tls/ca.crt CLIENT_CERT_AUTH=true |
    sed "s/^/${prefix}_/" >> /etc/default/etcd
done
systemctl start --no-block etcd
