# Observes the state and the nodes, and writes the variables that hold the result. Changes nothing.
# Runs in the root module's directory. Arguments: the module's variables_file, what to observe (state, health or changes),
# and the arguments of the plan or apply.
export VARIABLES_FILE="$1"
depth=$2 cli=${TG_CTX_TF_PATH:-tofu}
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
  {
    observation: {
      is_bootstrapped: any($all[]; .type == "talos_machine_bootstrap"),
      first_attributes: by_node("node"; [.attributes | to_entries[] | select(.value != null).key]),
      was_applied: by_node("update"; .attributes.machine_configuration_input == $variables[0].machine_configurations[.index_key]),
      rollout: [$all[] | select(.name == "rollout") | {has_failed: (.status == "tainted"), number: .attributes.triggers_replace.value}][0]
    },
    applied_configurations: (by_node("node"; .attributes.machine_configuration_input) + by_node("update"; .attributes.machine_configuration_input))
  }' "$work/state" >"$work/state.json" || exit 1

observe() {
  version=$(version "$1") change='' is_voter=false etcd_changes=''
  : >"$work/$1.running"
  if [ -n "$version" ]; then
    if is_controlplane "$1"; then
      is_voter "$1" && is_voter=true
      # A resource's version starts at 1 with every boot.
      etcd_changes=$(talos "$1" get etcdconfig -o json 2>/dev/null | jq '.metadata.version - 1')
    fi
    if [ "$depth" = changes ]; then
      talos "$1" get machineconfig v1alpha1 -o json 2>/dev/null | jq -j .spec >"$work/$1.running"
      [ -s "$work/$1.running" ] && change=$(change "$1")
    elif jq -e --arg name "$1" '.observation.was_applied[$name] == false' "$work/state.json" >/dev/null; then
      change=$(change "$1")
    fi
  fi
  jq -n --arg name "$1" --arg problem "$(problem "$1")" --arg version "$version" --arg change "$change" --argjson is_voter $is_voter \
    --argjson etcd_changes "${etcd_changes:-0}" --rawfile running "$work/$1.running" '{
      observation: {nodes: {($name): {problem: $problem, talos_version: $version, change: $change, is_voter: $is_voter, awaits_reboot: ($etcd_changes > 0)}}},
      running_configurations: {($name): $running}
    }' >"$work/$1.json"
}

failure=''
[ "$depth" = state ] || failure=$(missing_tool)
jq -n --arg failure "$failure" '{observation: {failure: $failure}}' >"$work/failure.json"
if [ "$depth" != state ] && [ -z "$failure" ]; then
  load
  # Only the nodes that have been configured, 16 at a time.
  count=0
  for name in $(jq -r '.observation.first_attributes | keys[]' "$work/state.json" | grep -xF "$(nodes)"); do
    observe "$name" &
    [ $((count += 1)) -lt 16 ] || { wait && count=0; }
  done
  wait
fi
jq --slurp 'reduce .[] as $part ({}; . * $part)' "$work"/*.json >$result
