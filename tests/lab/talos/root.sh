#!/bin/sh
# Assembles the root file system of a Talos node in container mode.
# Arguments: the new directory, Talos' sources, and the directories of machined and containerd.
set -eu
root=$1 sources=$2 machined=$3 containerd=$4
umask 022
mkdir -p "$root"
cd "$root"

mkdir -p usr/bin usr/lib/modules usr/lib64 usr/etc usr/share/spdx usr/libexec/kubernetes usr/local/etc/containers \
  usr/local/lib/kubelet/credentialproviders etc/containerd etc/cri/conf.d/hosts etc/ssl/certs etc/cni etc/kubernetes \
  dev opt proc run sys system tmp var
ln -s usr/bin bin
ln -s usr/bin sbin
ln -s usr/lib lib
ln -s usr/lib64 lib64
ln -s bin usr/sbin

# machined mounts its own versions over most of these. in-container selects container mode.
touch usr/etc/in-container
(cd etc && touch hosts hostname resolv.conf machine-id os-release extensions.yaml nfsmount.conf ssl/certs/ca-certificates.crt)
(cd etc/cri/conf.d && touch cri.toml 01-registries.part 20-customization.part base-spec.json)
install -m 644 "$sources/hack/containerd.toml" etc/containerd/config.toml
install -m 644 "$sources/hack/cri-containerd.toml" etc/cri/containerd.toml
install -m 644 "$sources/hack/cri-plugin.part" etc/cri/conf.d/00-base.part

install "$machined/machined" usr/bin/init
install "$containerd/containerd" "$containerd/containerd-shim-runc-v2" usr/bin

# add NAME PATH copies a binary of this machine and its libraries.
add() {
  binary=$(PATH=$PATH:/usr/sbin command -v "$1")
  install "$binary" "$2"
  for library in $(ldd "$binary" 2>/dev/null | grep -o '/[^ ]*'); do install -D "$library" ".$library"; done
}
add busybox usr/libexec/busybox
add jq usr/libexec/jq
add runc usr/libexec/runc

# A user namespace can neither lower an OOM score nor count on the CPU and memory controllers.
cat >usr/bin/runc <<'SH'
#!/usr/libexec/busybox sh
previous=
for argument; do
  if [ "$previous" = --bundle ]; then
    bundle=$(/usr/libexec/jq 'del(.process.oomScoreAdj, .linux.resources)' "$argument/config.json") &&
      printf '%s\n' "$bundle" >"$argument/config.json"
  fi
  previous=$argument
done
exec /usr/libexec/runc "$@"
SH
chmod 755 usr/bin/runc
