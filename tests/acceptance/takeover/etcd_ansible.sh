# What ant31/etcd-ansible leaves for the cluster "k8s", compared with a run of its commit c815fa79.
# Hosts 1 and 2 are cert-managers. Before the keys are replicated, the second has a disabled CA with a root of its own.

FIRST=${ADDRESSES%% *} SSL=/etc/etcd/ssl UNITS=/etc/systemd/system MEMBER=etcd-k8s-$NUMBER
CA="--ca-url=https://$FIRST:9000 --root=$SSL/root_ca.crt"
etcd_user
install -D -m 755 -t /opt/bin etcd etcdctl step
install -d -o etcd -g etcd /var/lib/etcd $SSL
printf provisioner-password > provisioner-password

if [ "$NUMBER" -le 2 ]; then
  install -m 755 step-ca /opt/bin
  printf ca-password > ca-password
  STEPPATH=/etc/step-ca ./step ca init --name etcd-k8s-ca --address :9000 --provisioner etcd-provisioner \
    --dns "$FIRST" --dns 127.0.0.1 --dns localhost \
    --password-file ca-password --provisioner-password-file provisioner-password
  claims='"claims": {"minTLSCertDuration": "1h", "maxTLSCertDuration": "26280h", "defaultTLSCertDuration": "17520h"},'
  sed -i "s/\"type\": \"JWK\",/& $claims/" /etc/step-ca/config/ca.json
  cp ca-password /etc/step-ca/secrets/password
  chmod 700 /etc/step-ca
  chmod 400 /etc/step-ca/secrets/* /etc/step-ca/certs/*
  cat > $UNITS/step-ca.service <<END
[Service]
User=root
Environment=STEPPATH=/etc/step-ca
ExecStart=/opt/bin/step-ca /etc/step-ca/config/ca.json --password-file /etc/step-ca/secrets/password
Restart=no
[Install]
WantedBy=multi-user.target
END
fi
if [ "$NUMBER" = 1 ]; then
  systemctl enable --quiet --now step-ca
  cp /etc/step-ca/certs/root_ca.crt ca.crt
  curl -fsS --retry 60 --retry-delay 1 --retry-connrefused --cacert ca.crt "https://$FIRST:9000/health"
fi

cp ca.crt $SSL/root_ca.crt
ln -s $SSL/root_ca.crt $SSL/client-ca.crt
ln -s $SSL/root_ca.crt $SSL/peer-ca.crt

# request ROLE COMMON_NAME [OPTION...]
request() {
  role=$1 name=$2 stem=$SSL/etcd-k8s-$1
  shift 2
  ./step ca certificate "$name" "$stem.crt" "$stem.key" $CA "$@" \
    --provisioner etcd-provisioner --provisioner-password-file provisioner-password
  printf '[Service]\nType=oneshot\nExecStart=/opt/bin/step ca renew --force %s %s.crt %s.key\n' "$CA" "$stem" "$stem" \
    > "$UNITS/step-renew-k8s-$role.service"
  # The original fires every night, which would make a test depend on the time of day.
  printf '[Timer]\nOnActiveSec=1d\n[Install]\nWantedBy=timers.target\n' > "$UNITS/step-renew-k8s-$role.timer"
}
own="--san $ADDRESS --san 127.0.0.1 --san localhost"
request peer "$MEMBER" $own
request server "$MEMBER-server" $own --san etcd.kube-system.svc --san etcd --san "member-$NUMBER.example.org"
request client "$MEMBER-client"
cp $SSL/etcd-k8s-client.crt app.crt
cp $SSL/etcd-k8s-client.key app.key

# transport ROLE TRUST
transport() {
  cat <<END
$2-transport-security:
  # An indented comment.
  cert-file: $SSL/etcd-k8s-$1.crt
  key-file: $SSL/etcd-k8s-$1.key
  trusted-ca-file: $SSL/$2-ca.crt
  client-cert-auth: True
  auto-tls: false
END
}
echo ETCD_METRICS=extensive > /etc/etcd/$MEMBER.env
cat > /etc/etcd/$MEMBER-conf.yaml <<END
name: $MEMBER
data-dir: /var/lib/etcd//$MEMBER
wal-dir:
initial-cluster: $(members etcd-k8s-)
initial-cluster-state: 'new'
initial-cluster-token: k8s
listen-peer-urls: https://$ADDRESS:2380
initial-advertise-peer-urls: https://$ADDRESS:2380
listen-client-urls: https://$ADDRESS:2379,https://127.0.0.1:2379
advertise-client-urls: https://$ADDRESS:2379
heartbeat-interval: 250
election-timeout: 5000
snapshot-count: 10000
max-snapshots: 5
max-wals: 5
quota-backend-bytes: 0
auto-compaction-mode: periodic
auto-compaction-retention: "8"
metrics: extensive
strict-reconfig-check: true
force-new-cluster: false
enable-v2: false
enable-pprof: false
proxy: 'off'
debug: false
logger: zap
log-outputs: [stdout]
$(transport server client)
$(transport peer peer)
END
chown -hR etcd:etcd /etc/etcd
chmod -R 700 /etc/etcd

cat > $UNITS/$MEMBER.service <<END
[Service]
Type=notify
User=etcd
Group=etcd
EnvironmentFile=/etc/etcd/$MEMBER.env
ExecStart=/opt/bin/etcd --config-file=/etc/etcd/$MEMBER-conf.yaml --experimental-initial-corrupt-check
Restart=always
[Install]
WantedBy=multi-user.target
END
# The member is started, but not enabled.
systemctl start --no-block $MEMBER.service
systemctl enable --quiet --now step-renew-k8s-peer.timer step-renew-k8s-server.timer step-renew-k8s-client.timer

# shellcheck disable=SC2046 # The paths have no spaces.
sha256sum $(find /opt/bin /etc/step-ca $UNITS/step-ca.service -type f ! -path '*/db/*' 2>/dev/null) > untouched
