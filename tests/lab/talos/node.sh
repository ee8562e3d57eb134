#!/bin/sh
# Runs one Talos node in a site, and starts it again whenever it exits. Runs in the site's namespaces, with the environment of
# site.sh and GROUP, a control group.
# Arguments: start, stop, wipe or etcd; the node's address suffix; and for etcd, shell commands.
set -eu
node=$2 script=$0
cd "$SITE"
disk=memory/$node cgroup=memory/cgroup/$GROUP/$node

# Talos sets machine-wide sysctls even in container mode, so its root is not ours. It needs more than 65,536 IDs.
first_id=$((1900000000 + node * 100000))

# Creates the user and network namespaces, with the MAC addresses of modules/address-plan.
create() {
  unshare --user --net sleep infinity &
  echo $! >"$node.namespaces"
  while [ "$(readlink "/proc/$!/ns/net")" = "$(readlink /proc/self/ns/net)" ]; do sleep 0.05; done
  echo "0 $first_id 70000" | tee "/proc/$!/uid_map" >"/proc/$!/gid_map"
  index=0
  for bridge in public mesh; do
    ip link add "$bridge$node" master "$bridge" mtu 9000 up type veth \
      peer name "eth$index" address "$(printf '02:54:%02x:%02x:00:%02x' "$CLUSTER" "$node" $index)" netns $!
    index=1
  done
}

run() {
  while [ -e "$node.on" ]; do
    mkdir -p "$disk" "$cgroup"
    find "$cgroup" -depth -mindepth 1 -type d -delete || true
    chown "$first_id:$first_id" "$disk" "$cgroup" "$cgroup"/cgroup.*
    sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$cgroup" nsenter --target "$(cat "$node.namespaces")" --user --net \
      unshare --mount --pid --ipc --uts --cgroup --fork sh -s boot "$node" <"$script" || sleep 1
  done
}

# PID 1 of the node.
boot() {
  root=$SITE/memory/root disk=$SITE/$disk

  # These addresses replace the nocloud platform.
  echo 0 >/proc/sys/net/ipv6/conf/eth0/accept_dad
  for link in lo eth0 eth1; do ip address flush dev $link scope global && ip link set $link up; done
  ip address add "10.0.$CLUSTER.$node/24" dev eth0
  ip address add "fd00:$CLUSTER::$node/64" dev eth0 nodad

  mount --bind "$root" "$root"
  cd "$root"
  for directory in run system tmp dev; do mount -t tmpfs -o mode=755 tmpfs $directory; done
  mkdir system/state dev/pts dev/shm
  mount -t proc proc proc
  mount -t sysfs sysfs sys
  mount -t cgroup2 none sys/fs/cgroup
  mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
  ln -s pts/ptmx dev/ptmx
  for device in null zero full random urandom tty; do touch dev/$device && mount --bind /dev/$device dev/$device; done
  for directory in var system/state etc/cni etc/kubernetes usr/libexec/kubernetes opt; do
    mkdir -p "$disk/$directory" && mount --bind "$disk/$directory" $directory
  done
  provide() { echo "$2" >"$disk/${1##*/}" && mount --bind "$disk/${1##*/}" "$1"; }
  provide etc/hostname "talos-$node"
  # The election for the VIP tells the nodes apart by the kernel's hostname.
  hostname "talos-$node"
  provide etc/resolv.conf "nameserver 10.0.$CLUSTER.1"
  # All nodes share this machine's kernel, and with it the real boot ID.
  provide proc/sys/kernel/random/boot_id "$(cat /proc/sys/kernel/random/uuid)"

  # The stand-in for an installation: the same machined, which reports another version of the same length.
  if [ -e "$SITE/$node.version" ]; then
    LC_ALL=C sed "s/v1\.11\.5/$(cat "$SITE/$node.version")/g" usr/bin/init >"$disk/init"
    chmod 755 "$disk/init"
    mount --bind "$disk/init" usr/bin/init
  fi

  pivot_root . .
  /usr/libexec/busybox umount -l .
  cd /
  exec /usr/libexec/busybox env -i PLATFORM=container /sbin/init </dev/null
}

# A power failure.
stop() {
  rm -f "$node.on"
  echo 1 >"$cgroup/cgroup.kill"
  # A node that is starting may not have joined its control group yet.
  until flock --timeout 1 "$node.lock" true; do echo 1 >"$cgroup/cgroup.kill"; done
}

# Runs commands with the client certificate that Talos itself uses for etcd.
with_etcd() {
  secrets=$(find "$cgroup" -name cgroup.procs -exec cat {} + | while read -r pid; do
    [ ! -e "/proc/$pid/root/system/secrets/etcd/admin.key" ] || echo "/proc/$pid/root/system/secrets/etcd"
  done | head -n 1)
  ETCDCTL_ENDPOINTS="https://[fd00:$CLUSTER::$node]:2379" ETCDCTL_CACERT=$secrets/ca.crt ETCDCTL_CERT=$secrets/admin.crt \
    ETCDCTL_KEY=$secrets/admin.key sh -ec "$1"
}

case $1 in
etcd) with_etcd "$3" ;;
start)
  [ -e "$node.namespaces" ] || create </dev/null >/dev/null 2>&1
  touch "$node.on"
  flock "$node.lock" sh "$script" run "$node" </dev/null >>"$node.log" 2>&1 &
  ;;
run) run ;;
boot) boot ;;
stop) stop ;;
wipe) stop && rm -r "$disk" ;;
esac
