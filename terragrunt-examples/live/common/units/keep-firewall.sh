# Rejects a plan that would delete firewall rules that a cluster's VMs may still need.
# Arguments: the IDs of the configured clusters.
set -eu

# This command fails if nothing has been applied yet.
rules=$("$TG_CTX_TF_PATH" state list 2>/dev/null) || exit 0
there=$(printf '%s\n' "$rules" | sed -n 's/^proxmox_virtual_environment_cluster_firewall_security_group\.cluster\["\([0-9]*\)"\]$/\1/p')

for id in $there; do
  case " $* ${REMOVED_CLUSTER:-} " in
  *" $id "*) ;;
  *)
    echo "This would delete the firewall rules of cluster $id, because no cluster.hcl has that ID any more. If its VMs were destroyed, set REMOVED_CLUSTER=$id and run the command again. Otherwise, restore the previous cluster_id." >&2
    exit 1
    ;;
  esac
done
