# Calls and checks that the other scripts share. VARIABLES_FILE is the module's variables_file.
umask 077
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

missing_tool() { for tool in jq talosctl; do command -v $tool >/dev/null || { echo "$tool is not on the PATH" && return; }; done; }
fail() { echo "$*" >&2 && exit 1; }

# Secrets pass only through files, never through arguments or the environment.
load() {
  tool=$(missing_tool)
  [ -z "$tool" ] || fail "$tool, so the nodes cannot be checked. Install it, and apply again."
  jq '{context: "cluster", contexts: {cluster: {
    endpoints: [.nodes[] | select(.role == "controlplane").address],
    ca: .client_configuration.ca_certificate, crt: .client_configuration.client_certificate, key: .client_configuration.client_key
  }}}' "$VARIABLES_FILE" >"$work/talosconfig" || exit 1
  jq -r '.nodes | to_entries[] | "\(.key) \(.value.role) \(.value.address)"' "$VARIABLES_FILE" >"$work/nodes"
}

# For a unit without a variables_file: reads the outputs of the unit config, whose directory is the argument.
read_outputs() { (cd "$1" && terragrunt output -json) >"$work/outputs"; }

# Without secrets, no node has been configured.
has_secrets() { grep -q client_configuration "$work/outputs"; }

load_outputs() {
  VARIABLES_FILE=$work/variables
  jq 'map_values(.value)' "$work/outputs" >"$VARIABLES_FILE"
  load
}

nodes() { awk '{print $1}' "$work/nodes"; }
controlplanes() { awk '$2 == "controlplane" {print $1}' "$work/nodes"; }
address() { awk -v name="$1" '$1 == name {print $3}' "$work/nodes"; }
is_controlplane() { controlplanes | grep -qxF "$1"; }

# talos NODE ARGUMENTS... addresses one node directly. talosctl has no timeout, and etcd never answers without quorum.
talos() (
  address=$(address "$1")
  shift
  talosctl --talosconfig "$work/talosconfig" --endpoints "$address" --nodes "$address" "$@" </dev/null &
  call=$!
  (sleep 15 && kill $call) </dev/null >/dev/null 2>&1 &
  wait $call
  code=$?
  kill $! 2>/dev/null
  exit $code
)

# send NODE FLAGS... sends the node its configuration, and prints the answer up to the diff, which holds secrets.
send() (
  name=$1
  shift
  jq -j --arg name "$name" '.machine_configurations[$name]' "$VARIABLES_FILE" >"$work/$name.yaml" || exit 1
  answer=$(talos "$name" apply-config --file "$work/$name.yaml" "$@" 2>&1)
  code=$?
  printf '%s\n' "$answer" | awk '/^(diff:|--- a)/ {exit} !/^WARNING/'
  exit $code
)

# Prints what the node's configuration would do to it: none, no-reboot, reboot, why Talos rejects it, or nothing if
# that is unknown. Unlike other dry runs, that of mode try does not cancel the rollback of an operator's own try.
change() {
  answer=$(send "$1" --mode try --dry-run)
  case $?:$answer in
  0:*"No changes."*) echo none ;;
  0:*) echo no-reboot ;;
  *"can't be applied in immediate mode"*) echo reboot ;;
  *InvalidArgument*) echo "rejected: $answer" | tr -s '\n\t ' ' ' ;;
  esac
}

boot_id() { talos "$1" read /proc/sys/kernel/random/boot_id 2>/dev/null; }
version() { talos "$1" version 2>/dev/null | awk '/^Server:/ {server = 1} server && $1 == "Tag:" {print $2}'; }

# Prints configured if the node accepts the cluster's credentials. Otherwise maintenance, foreign or unreachable.
access() {
  if answer=$(talos "$1" version 2>&1); then
    echo configured
  elif ! printf '%s' "$answer" | grep -qE 'x509|tls:'; then
    echo unreachable
  elif talos "$1" get version --insecure >/dev/null 2>&1; then
    echo maintenance
  else
    echo foreign
  fi
}

schematic() { talos "$1" get extensions -o json 2>/dev/null | jq -r '.spec.metadata | select(.name == "schematic").version'; }

# Prints the ID, hostname and peer URLs of each etcd member that the node lists.
members() { talos "$1" etcd members 2>/dev/null | awk 'NR > 1 {print $2, $3, $4}' | sort; }

# Prints each other voter that lists other members, as after a second bootstrap.
disagreement() {
  own=$(members "$1")
  for peer in $(controlplanes | grep -vxF "$1"); do
    ! is_voter "$peer" || [ "$(members "$peer")" = "$own" ] || echo "$1 and $peer list different etcd members"
  done
}

# Only a voter of a cluster with quorum answers this request.
is_voter() { talos "$1" etcd alarm list >"$work/$1.alarms" 2>/dev/null; }

# Prints why the node is unhealthy, if it is. Talos' own conditions cover its services, static pods and the Node's readiness.
problem() {
  if ! status=$(talos "$1" get machinestatus -o json 2>/dev/null); then
    echo "$1 is unreachable, or not configured"
  elif is_controlplane "$1" && ! is_voter "$1"; then
    echo "$1 has no etcd member that votes in a quorum"
  elif [ -s "$work/$1.alarms" ]; then
    echo "$1 reports an etcd alarm"
  else
    printf '%s' "$status" | jq -r --arg name "$1" '.spec | select(.stage != "running" or (.status.ready | not))
      | "\($name) is not ready: \([(.stage | select(. != "running")), .status.unmetConditions[]?.reason] | join(", "))"'
  fi
}

# await SECONDS CHECK... waits until the check has printed nothing for that long. After TIMEOUT_SECONDS, it fails and leaves
# the last complaint in $complaint.
await() {
  quiet=$1 since='' deadline=$(($(date +%s) + TIMEOUT_SECONDS))
  shift
  while :; do
    complaint=$("$@") now=$(date +%s)
    if [ -n "$complaint" ]; then since=''; else since=${since:-$now}; fi
    [ -n "$since" ] && [ $((now - since)) -ge "$quiet" ] && return
    [ -z "$since" ] && [ "$now" -ge $deadline ] && return 1
    sleep 2
  done
}
