# Observes the state and the nodes, and writes the variables that hold the result. Changes nothing.
# Runs in the root module's directory. Arguments: the module's variables_file, what to observe (state, or any other word for the nodes too),
# and the arguments of the plan or apply.
export VARIABLES_FILE="$1"
scope=$2 cli=${TG_CTX_TF_PATH:-tofu}
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
result=observation.auto.tfvars.json
rm -f $result

# A saved plan, which is the last argument of an apply, has its own observation.
shift 2
before='' last=''
for argument; do before=$last last=$argument; done
case $1:$before in apply:-var-file | apply:--var-file) ;; apply:*) [ -f "$last" ] && exit 0 ;; esac

if ! command -v jq >/dev/null; then
  echo '{"observation": {"failure": "jq is not on the PATH"}}' >$result
  exit 0
fi

"$cli" state pull >"$work/state" || fail "The state cannot be read, so the nodes were not checked. Nothing was changed."
jq --slurp --slurpfile variables "$VARIABLES_FILE" '
  [.[0].resources[]? | select(.mode == "managed") | .instances[] + {type, name}] as $all
  | def by_node(name; value): [$all[] | select(.type == "talos_machine_configuration_apply" and .name == name) | {key: .index_key, value: value}] | from_entries;
  def was_applied: .attributes.machine_configuration_input == $variables[0].machine_configurations[.index_key];
  def is_unchanged: was_applied and .status != "tainted" and .attributes.apply_mode == "no_reboot"
    and .attributes.client_configuration == $variables[0].client_configuration;
  {
    observation: {
      is_bootstrapped: any($all[]; .type == "talos_machine_bootstrap"),
      first_attributes: by_node("node"; [.attributes | to_entries[] | select(.value != null).key]),
      was_applied: by_node("update"; was_applied),
      unchanged: [$all[] | select(.name == "update" and is_unchanged).index_key],
      machines: [$all[] | select(.type == "terraform_data" and .name == "machine") | {key: .index_key, value: .attributes.input.value}] | from_entries,
      waits: [$all[] | select(.name == "new_nodes").attributes.triggers_replace.value][0],
      snapshots: [$all[] | select(.name == "snapshot").attributes.triggers_replace.value][0],
      cli: env.TG_CTX_TF_PATH,
      rollout: [
        ($all[] | select(.name == "rollout") | {has_failed: (.status == "tainted"), is_recorded: true, number: .attributes.triggers_replace.value}),
        ($all[] | select(.name == "snapshot" and .status == "tainted").attributes.input.value.last_rollout)
      ][0]
    },
    applied_configurations: (by_node("node"; .attributes.machine_configuration_input) + by_node("update"; .attributes.machine_configuration_input))
  }' "$work/state" >"$work/state.json" || exit 1

resource() { talos "$1" get "$2" -o json 2>/dev/null; }

observe() {
  access=$(access "$1") problem="$1 is unreachable, or not configured"
  version='' schematic='' hostname='' change='' is_voter=false members='' etcd_changes=''
  : >"$work/$1.configs"
  if [ "$access" = configured ]; then
    version=$(version "$1") problem=$(problem "$1") schematic=$(schematic "$1")
    hostname=$(resource "$1" hostname | jq -r .spec.hostname)
    resource "$1" machineconfig >"$work/$1.configs" && [ -n "$version" ] && change=$(change "$1")
    if is_controlplane "$1"; then
      is_voter "$1" && is_voter=true members=$(members "$1")
      # A resource's version starts at 1 with every boot.
      etcd_changes=$(resource "$1" etcdconfig | jq '.metadata.version - 1')
    fi
  fi
  jq --arg name "$1" --arg access "$access" --arg problem "$problem" --arg talos_version "$version" --arg schematic "$schematic" \
    --arg hostname "$hostname" --arg change "$change" --argjson is_voter $is_voter --arg members "$members" \
    --argjson etcd_changes "${etcd_changes:-0}" --slurpfile configs "$work/$1.configs" '
    ([$configs[] | {key: .metadata.id, value: .spec}] | from_entries) as $texts | {
      observation: {nodes: {($name): {
        $access, $problem, $talos_version, $schematic, $hostname, $change, $is_voter,
        members: [$members | split("\n")[] | split(" ") | {id: .[0], hostname: .[1]}],
        awaits_reboot: ($etcd_changes > 0),
        has_staged: (($texts.persistent // $texts.v1alpha1) != $texts.v1alpha1),
        is_adopted: (.observation.first_attributes[$name] == null)
      }}},
      running_configurations: {($name): ($texts.v1alpha1 // "")}
    }' "$work/state.json" >"$work/$1.json"
}

failure=''
[ "$scope" = state ] || failure=$(missing_tool)
jq -n --arg failure "$failure" '{observation: {failure: $failure}}' >"$work/failure.json"
if [ "$scope" != state ] && [ -z "$failure" ]; then
  load
  # Also the nodes that the state lacks, but no mock. 16 at a time.
  count=0
  for name in $(nodes); do
    case $(address "$name") in mock-*) continue ;; esac
    observe "$name" &
    [ $((count += 1)) -lt 16 ] || { wait && count=0; }
  done
  wait
fi
jq --slurp 'reduce .[] as $part ({}; . * $part)' "$work"/*.json >$result
