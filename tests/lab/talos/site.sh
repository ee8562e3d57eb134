#!/bin/sh
# PID 1 of a site: the bridges, a registry and the discovery service. Prints a line when they are ready, and exits at the end
# of its standard input, which ends every node.
# Environment: SITE (its directory), CLUSTER (the cluster's ID), ROOT (see root.sh), and a PATH with the servers and etcd.
set -eu
cd "$SITE"
mkdir memory
mount -t tmpfs -o mode=755 tmpfs memory
mkdir memory/root memory/cgroup
mount --bind -o ro "$ROOT" memory/root
mount -t cgroup2 none memory/cgroup

# Without duplicate address detection, an address is usable at once.
echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
ip link set lo up
for bridge in public mesh; do ip link add name "$bridge" up type bridge; done
ip link set public address 02:54:00:00:00:01
ip address add "10.0.$CLUSTER.1/24" dev public
ip address add "fd00:$CLUSTER::1/64" dev public nodad

printf 'version: "0.1"\nlog: {level: warn}\nhttp: {addr: ":5000"}\nstorage: {filesystem: {rootdirectory: memory/registry}}\n' >registry.yaml
OTEL_TRACES_EXPORTER=none registry serve registry.yaml >registry.log 2>&1 &
discovery-service -addr :3000 -landing-addr= -metrics-addr= -snapshots-enabled=false >discovery.log 2>&1 &
api() { curl --fail --silent --show-error --noproxy '*' --retry 30 --retry-delay 1 --retry-connrefused "$@"; }

# blob REPOSITORY FILE uploads the file, and prints its size and digest as members of a descriptor.
blob() {
  digest=sha256:$(sha256sum "$2" | cut -d ' ' -f 1)
  upload=$(api -X POST -o /dev/null -w '%header{location}' "http://127.0.0.1:5000/v2/$1/blobs/uploads/")
  api -T "$2" "$upload&digest=$digest"
  printf '"size": %s, "digest": "%s"' "$(wc -c <"$2")" "$digest"
}

# image REPOSITORY TAG... publishes memory/image as an image of one layer.
image() {
  repository=$1
  shift
  tar -C memory/image -cf memory/layer .
  printf '{"os": "linux", "architecture": "%s", "config": {}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
    "$(dpkg --print-architecture)" "$(sha256sum memory/layer | cut -d ' ' -f 1)" >memory/config
  oci=application/vnd.oci.image
  config=$(blob "$repository" memory/config) layer=$(blob "$repository" memory/layer)
  for tag; do
    api -X PUT -H "Content-Type: $oci.manifest.v1+json" "http://127.0.0.1:5000/v2/$repository/manifests/$tag" -d "{
      \"schemaVersion\": 2, \"mediaType\": \"$oci.manifest.v1+json\",
      \"config\": {\"mediaType\": \"$oci.config.v1+json\", $config}, \"layers\": [{\"mediaType\": \"$oci.layer.v1.tar\", $layer}]
    }"
  done
  rm -r memory/image memory/layer
}

install -D "$(command -v etcd)" memory/image/usr/local/bin/etcd
image etcd-development/etcd v3.6.5

# A real kubelet needs the CPU and memory controllers. Talos finishes its boot once this port answers.
install -D memory/root/usr/libexec/busybox memory/image/bin/busybox
cp -r memory/root/usr/lib memory/root/usr/lib64 memory/image
install -D -m 644 /dev/null memory/image/www/healthz
install -D /dev/stdin memory/image/usr/local/bin/kubelet <<'SH'
#!/bin/busybox sh
trap exit TERM
/bin/busybox httpd -f -p 127.0.0.1:10248 -h /www &
wait
SH
image siderolabs/kubelet v1.31.4 v1.31.5

echo ready
cat >/dev/null
