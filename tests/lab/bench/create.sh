# The baseline of a creation: step-ca on the first host, and a member with mutual TLS on each host.
# Each host has one SSH connection, and waits only for what it needs.
#
#   KEY=… KNOWN_HOSTS=… ETCD=ARCHIVE STEP=ARCHIVE STEP_CA=ARCHIVE bash create.sh ADDRESS...
set -euo pipefail
hosts=("$@") ca=$1
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

on() {
    ssh -F /dev/null -i "$KEY" -o IdentitiesOnly=yes -o UserKnownHostsFile="$KNOWN_HOSTS" \
        -o ControlMaster=auto -o ControlPath="$work/%h" -o ControlPersist=10 -l root "$@"
}

# each COMMAND ITEM...: runs the command for all items at once, and fails if one of them does.
each() {
    local command=$1 item pid pids=()
    shift
    for item; do
        $command "$item" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do wait "$pid"; done
}

# start_unit HOST NAME COMMAND...: installs and starts a unit with a user of the same name.
start_unit() {
    local host=$1 name=$2
    shift 2
    on "$host" "useradd --system $name && chown -R $name /etc/$name && cat > /etc/systemd/system/$name.service &&
        systemctl enable --quiet --now $name" <<END
[Service]
Type=notify
User=$name
StateDirectory=$name
ExecStart=$*
[Install]
WantedBy=multi-user.target
END
}

unpack() { on "$1" "tar -xz -C /usr/local/bin --transform 's|.*/||'" <"$2"; }

create_ca() {
    head -c 24 /dev/urandom | base64 >"$work/password"
    on "$ca" "mkdir /etc/step-ca && cd /etc/step-ca && cat > password && STEPPATH=/etc/step-ca step ca init --name baseline \
        --dns $ca --address :9000 --provisioner members --password-file password >&2 && cat certs/root_ca.crt" \
        <"$work/password" >"$work/root.crt"
    start_unit "$ca" step-ca step-ca /etc/step-ca/config/ca.json --password-file /etc/step-ca/password
    on "$ca" "curl -fs --retry 10 --retry-connrefused --cacert /etc/step-ca/certs/root_ca.crt https://$ca:9000/health"
}

prepare() {
    on "$1" true
    unpack "$1" "$ETCD" &
    local etcd=$!
    if [ "$1" = "$ca" ]; then
        each "unpack $1" "$STEP" "$STEP_CA"
        create_ca
    else
        unpack "$1" "$STEP"
    fi
    wait "$etcd"
}

issue() {
    on "$1" "cd /etc/etcd && step ca certificate $1 $2.crt $2.key --ca-url https://$ca:9000 --root root.crt \
        --provisioner members --provisioner-password-file password"
}

start_member() {
    local host members=
    for host in "${hosts[@]}"; do members+=",$host=https://$host:2380"; done
    tar -c -C "$work" password root.crt | on "$1" 'mkdir /etc/etcd && tar -x -C /etc/etcd'
    each "issue $1" server peer client
    start_unit "$1" etcd etcd --name="$1" --data-dir=/var/lib/etcd --initial-cluster="${members#,}" \
        --{listen,initial-advertise}-peer-urls="https://$1:2380" --{listen,advertise}-client-urls="https://$1:2379" \
        --cert-file=/etc/etcd/server.crt --key-file=/etc/etcd/server.key \
        --peer-cert-file=/etc/etcd/peer.crt --peer-key-file=/etc/etcd/peer.key \
        --{,peer-}trusted-ca-file=/etc/etcd/root.crt --{,peer-}client-cert-auth \
        --heartbeat-interval=100 --election-timeout=1000
}

each prepare "${hosts[@]}"
each start_member "${hosts[@]}"
on "$ca" "cd /etc/etcd && etcdctl --endpoints https://$ca:2379 --cacert root.crt --cert client.crt --key client.key put baseline reached"
