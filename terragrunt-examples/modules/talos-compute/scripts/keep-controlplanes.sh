# Rejects a plan that would destroy VMs that run etcd. A cluster that loses a majority of them loses its data.
# As the unit's only hook that reads the state, it also runs read-firewalls.sh.
# Arguments: the cluster_id from cluster.hcl, the directory of the unit config or "" without health_checks, and the names of the
# desired control plane nodes.
set -u
id=$1 config=$2
shift 2
sh "$(dirname "$0")/read-firewalls.sh" "talos-$id" || exit 1

# This command fails if nothing has been applied yet.
machines=$("$TG_CTX_TF_PATH" state list 2>/dev/null) || exit 0
there=$(printf '%s\n' "$machines" | sed -n 's/^proxmox_virtual_environment_vm\.node\["\(.*cp[0-9]*\)"\]$/\1/p')

# VM IDs start with the cluster ID, so changing it replaces every VM.
made=$("$TG_CTX_TF_PATH" state pull | tr ',{}' '\n' | sed -n 's/^ *"vm_id": *\([0-9]*\)[0-9][0-9][0-9]$/\1/p' | sort -u)
if [ -n "$made" ] && [ "$made" != "$id" ]; then
  echo "This would destroy every VM of the cluster, including the etcd data: the VMs were created with cluster_id = $made. Restore that value in cluster.hcl. To create a cluster with a different ID, copy the directory." >&2
  exit 1
fi

leaving='' unconfirmed=''
for name in $there; do
  case " $* " in *" $name "*) continue ;; esac
  leaving="$leaving $name"
  case ",${REMOVED_NODES:-}," in *",$name,"*) ;; *) unconfirmed="$unconfirmed${unconfirmed:+, }$name" ;; esac
done
[ -n "$leaving" ] || exit 0

# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/../../talos-bootstrap/scripts/talos.sh"
[ -z "$unconfirmed" ] || fail "This would destroy control plane nodes without removing their etcd members: $unconfirmed. Restore the previous cluster_name and controlplanes in cluster.hcl. To scale down, follow 'Fewer control planes' in the provider's docs/guides/talos-clusters.md, and name the nodes that have left in REMOVED_NODES."
[ -n "$config" ] || exit 0

read_outputs "$config" || fail "The state of config cannot be read, so etcd's members are unknown. Nothing was changed."
has_secrets || exit 0
load_outputs
listed=$(for name; do is_voter "$name" && members "$name"; done)
[ -n "$listed" ] || fail "No remaining control plane lists the members of etcd. Nothing was changed. Repair them, and apply again."
remaining=$(for name in $leaving; do
  printf '%s\n' "$listed" | awk -v name="$name" '$2 == name {printf "%s is still a member of etcd, with the ID %s. ", name, $1; exit}'
done)
[ -z "$remaining" ] || fail "${remaining}Nothing was changed. First remove each lost member with \`talosctl etcd remove-member ID\` on another node. Then run \`talosctl etcd leave\` on the others."
[ "$(printf '%s\n' "$listed" | sort -u | wc -l)" -le $# ] || fail "etcd has more members than the remaining control planes. Nothing was changed. See \`talosctl etcd members\`."
