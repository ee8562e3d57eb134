# Rejects a plan that would destroy VMs that run etcd. A cluster that loses a majority of them loses its data.
# Arguments: the cluster_id from cluster.hcl, then the names of the desired control plane nodes.
set -eu
id=$1
shift

# This command fails if nothing has been applied yet.
machines=$("$TG_CTX_TF_PATH" state list 2>/dev/null) || exit 0
there=$(printf '%s\n' "$machines" | sed -n 's/^proxmox_virtual_environment_vm\.node\["\(.*cp[0-9]*\)"\]$/\1/p')

# VM IDs start with the cluster ID, so changing it replaces every VM.
made=$("$TG_CTX_TF_PATH" state pull | tr ',{}' '\n' | sed -n 's/^ *"vm_id": *\([0-9]*\)[0-9][0-9][0-9]$/\1/p' | sort -u)
if [ -n "$made" ] && [ "$made" != "$id" ]; then
  echo "This would destroy every VM of the cluster, including the etcd data: the VMs were created with cluster_id = $made. Restore that value in cluster.hcl. To create a cluster with a different ID, copy the directory." >&2
  exit 1
fi

gone=
for name in $there; do
  case " $* " in
  *" $name "*) ;;
  *) gone="$gone${gone:+, }$name" ;;
  esac
done
[ -z "$gone" ] && exit 0

echo "This would destroy control plane nodes without removing their etcd members: $gone. Restore the previous cluster_name and controlplanes in cluster.hcl. To scale down, remove one node at a time, as 'Fewer control planes' in the provider's docs/guides/talos-clusters.md describes." >&2
exit 1
