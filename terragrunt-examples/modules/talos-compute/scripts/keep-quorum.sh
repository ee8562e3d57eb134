# Rejects a -replace of control planes that would cost a working etcd its quorum, such as a recovery that is repeated.
# A node without a voting member can always be replaced, and so can one that cannot be checked.
# Arguments: the directory of the unit config or "" without health_checks, and the names of the nodes to replace.
set -u
config=$1
shift
[ -n "$config" ] && [ $# -gt 0 ] || exit 0

# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/../../talos-bootstrap/scripts/talos.sh"
[ -z "$(missing_tool)" ] && read_outputs "$config" && has_secrets || exit 0
load_outputs

voters=$(
  for name in $(controlplanes); do is_voter "$name" && echo "$name" & done
  wait
)
replaced='' remaining=0
for name in $(printf '%s\n' "$voters" | sort); do
  case " $* " in
  *" $name "*) replaced="$replaced${replaced:+, }$name" ;;
  *) remaining=$((remaining + 1)) ;;
  esac
done
[ -n "$replaced" ] || exit 0
first=${replaced%%,*}

# The list also has the voters that are down. Without it, a majority is not proven.
size=$(talos "$first" etcd members 2>/dev/null | awk 'NR > 1 && $NF != "true"' | wc -l)
[ "$size" -eq 0 ] || [ $((remaining * 2)) -le "$size" ] || exit 0

# The confirmation expires when that VM is replaced or reboots.
confirmation=$first-$(boot_id "$first" | cut -c1-8)
[ "${DISCARD_ETCD:-}" = "$confirmation" ] || fail "etcd has quorum, and would lose it without $replaced. Nothing was changed. Replace a control plane only while a majority of healthy ones remains. To discard the data of etcd and recover from a backup, run the command again with DISCARD_ETCD=$confirmation."
