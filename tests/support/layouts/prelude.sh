# Functions for the scripts in this directory. Each script runs as root on every host, in /root/fixture, with:
#   NUMBER     the host's position, from 1
#   ADDRESS    its address
#   ADDRESSES  the addresses of all hosts
# That directory holds the binaries etcd and etcdctl, and the CA (ca.crt, ca.key) that all hosts share.

# authority STEM
authority() {
  openssl req -x509 -newkey rsa:2048 -nodes -days 400 -subj "/CN=$1" -keyout "$1.key" -out "$1.crt" 2>/dev/null
}

# issue CERTIFICATE KEY COMMON_NAME USAGES [CA]
# The key is in PKCS #1, as Go's and Ansible's tools write it. Empty USAGES omit the extension.
issue() {
  mkdir -p "$(dirname "$1")"
  openssl genrsa -traditional -out "$2" 2048 2>/dev/null
  {
    printf 'subjectAltName=DNS:localhost,IP:127.0.0.1'
    printf ',IP:%s' $ADDRESSES
    printf '\n%s\n' "${4:+extendedKeyUsage=$4}"
  } > extensions
  openssl req -new -key "$2" -subj "/CN=$3" |
    openssl x509 -req -CA "${5:-ca}.crt" -CAkey "${5:-ca}.key" -days 400 -extfile extensions -out "$1" 2>/dev/null
}

# members PREFIX [SCHEME]: the value of initial-cluster, for members that are named PREFIX and their number.
members() {
  number=0
  for address in $ADDRESSES; do
    number=$((number + 1))
    echo "$1$number=${2:-https}://$address:2380"
  done | paste -sd,
}

etcd_user() {
  useradd --system --user-group --home-dir /var/lib/etcd --shell /usr/sbin/nologin etcd
}

# binary PATH
binary() {
  install -D -m 755 etcd "$1"
}

# service DIRECTORY: starts etcd.service, with the settings on standard input.
service() {
  { echo '[Service]'; cat; printf '[Install]\nWantedBy=multi-user.target\n'; } > "$1/etcd.service"
  systemctl daemon-reload
  systemctl enable --quiet --now --no-block etcd.service
}
