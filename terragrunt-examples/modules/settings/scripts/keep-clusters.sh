# Rejects a plan that would delete something that a cluster's VMs may still need.
# Arguments: the address of a resource with one instance per cluster, its name in messages, and the IDs of the configured
# clusters.
set -eu
address=$1 what=$2
shift 2

# This command fails if nothing has been applied yet.
resources=$("$TG_CTX_TF_PATH" state list 2>/dev/null) || exit 0
there=$(printf '%s\n' "$resources" | sed -n "s/^$address"'\["\([0-9]*\)"\]$/\1/p')

for id in $there; do
  case " $* ${REMOVED_CLUSTER:-} " in
  *" $id "*) ;;
  *)
    echo "This would delete the $what of cluster $id, because no cluster.hcl has that ID any more. If its VMs were destroyed, set REMOVED_CLUSTER=$id and run the command again. Otherwise, restore the previous cluster_id." >&2
    exit 1
    ;;
  esac
done
