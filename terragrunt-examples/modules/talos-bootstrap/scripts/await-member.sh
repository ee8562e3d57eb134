# Waits until the etcd member of the control plane NODE is a voter, and its services have started.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
load

missing() {
  if ! is_voter "$NODE"; then
    echo "$NODE has no etcd member that votes in a quorum"
  elif [ "$(talos "$NODE" get machinestatus -o json 2>/dev/null | jq -r .spec.stage)" != running ]; then
    echo "$NODE has not finished booting"
  else
    disagreement "$NODE"
  fi
}
await 0 missing || fail "$complaint after $TIMEOUT_SECONDS s. The node is configured. See \`talosctl --nodes $(address "$NODE") services\`. It needs DNS, NTP, the registries and the discovery service. Apply again to continue waiting."
