# Prepares the new namespaces in which it runs, and prints the PID of a process that keeps them.
# $1 is the mount point of cgroup v2, $2 the lock that their users share, and $3 the record of that process.
groups=$1 lock=$2 record=$3

# systemd-nspawn needs a /run that it can write to. The working directory stays in the machine's own,
# which has the user's sockets and disks, and may have the resolver's configuration.
resolver=$(dirname "$(readlink -f /etc/resolv.conf)")
cd /run || exit
mount --no-mtab -t tmpfs -o mode=755 etcd-lab /run
for kept in media user "${resolver#/run/}"; do
    [ ! -d "./$kept" ] || mount --no-mtab --no-canonicalize --mkdir --rbind "./$kept" "/run/$kept"
done

# sysfs lists the network devices of the namespace that mounted it.
cd "$groups" || exit
mount --no-mtab -t sysfs etcd-lab /sys
mount --no-mtab --no-canonicalize --rbind . /sys/fs/cgroup
cd / || exit
ip link set lo up

setsid flock --exclusive "$lock" rm -f "$record" </dev/null >/dev/null 2>&1 &
echo $!
