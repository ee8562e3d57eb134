# Takes the steps that rollout.tf planned, one node at a time. The next plan resumes after a failure.
# Each line of STEPS has a node, whether the step is a revert, the mode of its configuration, the installer to upgrade with or
# "previous", and the image of a kubelet to keep.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
[ -n "$STEPS" ] || exit 0
[ "$IS_CURRENT" = true ] || fail "The configurations have changed since this plan was saved. Nothing was changed. Plan again."
load

way_out() {
  if [ "$IS_REVERSIBLE" = false ]; then
    echo "Repair the node, and apply again. An upgrade to another minor version cannot be reverted."
  elif $is_revert; then
    echo "Repair the node, and apply again."
  else
    echo "Repair the node or revert the change, and apply again."
  fi
}
without_rollout="To change another node without a reboot meanwhile, apply with -var rolling_upgrades=false -target='talos_machine_configuration_apply.update[\"NAME\"]'"
stop() { fail "Stopped at $name: $1. Later nodes were not changed. $(way_out)${2:+ $2}"; }
unreachable() { [ -n "$(boot_id "$1")" ] || echo "$1 is unreachable"; }
same_boot() { case $(boot_id "$1") in '' | "$2") echo "$1 has not come back from its reboot" ;; esac }

# The member of a deleted VM still counts towards the quorum.
quorum_risk() {
  is_controlplane "$1" || return 0
  for other in $(controlplanes); do [ "$other" = "$1" ] || is_voter "$other" || echo "etcd needs $1 while $other has no voting member"; done
  count=$(members "$1" | wc -l)
  [ "$count" -eq "$(controlplanes | wc -l)" ] || echo "etcd has $((count)) members, which is not one for each control plane"
  disagreement "$1"
}

# An election makes a voter fail one request.
may_vote() { is_controlplane "$1" && { is_voter "$1" || { sleep 10 && is_voter "$1"; }; }; }
problems() { for other in $(nodes); do problem "$other"; done && quorum_risk "$1"; }

# A repair or a revert must not wait for the health that it restores. It waits only where it would cost the quorum.
await_turn() {
  if $was_healthy && ! $is_revert; then
    await 0 problems "$name"
  elif $is_revert && ! reboots; then
    return 0
  elif may_vote "$name"; then
    await 0 quorum_risk "$name"
  fi
}
reboots() { [ "$mode" = reboot ] || [ -n "$image" ]; }

# Through the control planes, from which talosctl gets the kubeconfig to drain the node.
upgrade() {
  if [ -n "$DRAIN_TIMEOUT" ] && talosctl upgrade --help | grep -q -e --drain-timeout; then
    set -- --drain-timeout "$DRAIN_TIMEOUT"
  elif [ -n "$DRAIN_TIMEOUT" ]; then
    echo "Warning: drain_timeout has no effect before talosctl 1.13."
  fi
  talosctl --talosconfig "$work/talosconfig" --nodes "$(address "$name")" upgrade --image "$image" "$@" </dev/null
}

install_image() {
  boot=$(boot_id "$name") || stop "it is unreachable"
  if [ "$image" = previous ]; then
    echo "Rolling back $name"
    talos "$name" rollback || stop "the rollback failed"
  else
    echo "Upgrading $name with $image"
    upgrade || stop "the upgrade failed. If it failed to drain, raise drain_timeout: the node is still cordoned, and boots the new version at its next reboot"
  fi
  await 0 same_boot "$name" "$boot" || stop "$complaint"
  running=$(version "$name")
  [ "$running" = "$TALOS_VERSION" ] || stop "it runs ${running:-an unknown version} after its reboot, not $TALOS_VERSION"
}

# Talos 1.14 has no mode that applies a configuration and reboots.
configure() {
  echo "Configuring $name ($mode)"
  [ -z "$kubelet" ] || set -- --config-patch "$(jq -cn --arg image "$kubelet" '{machine: {kubelet: {$image}}}')"
  if [ "$mode" = no-reboot ]; then
    send "$name" --mode no-reboot "$@" || stop "it refused its configuration"
    return
  fi
  boot=$(boot_id "$name") || stop "it is unreachable"
  send "$name" --mode staged "$@" || stop "it refused its configuration"
  talos "$name" reboot --wait=false || stop "it has the configuration for its next boot, but refused to reboot"
  await 0 same_boot "$name" "$boot" || stop "$complaint"
}

unverified=''
while IFS='|' read -r name is_revert mode image kubelet; do
  if [ "$mode" = unknown ]; then
    await 0 unreachable "$name" || stop "$complaint" "$without_rollout"
    [ "$(change "$name")" = none ] || fail "$name is reachable now, but its steps could not be planned. Apply again."
    continue
  fi

  was_healthy=true
  [ -z "$(problem "$name")" ] || was_healthy=false
  await_turn || stop "$complaint"
  [ -z "$image" ] || install_image
  [ "$mode" = none ] || configure

  # A reverted node may need the revert of another one to regain the quorum.
  if $is_revert && ! $was_healthy; then
    unverified="$unverified $name"
  else
    await "$SETTLE_SECONDS" problem "$name" || stop "$complaint"
    echo "$name is healthy"
  fi
done <<EOF
$STEPS
EOF
for name in $unverified; do
  await 0 problem "$name" || fail "Every node was reverted, but $complaint. Repair it, and apply again."
  echo "$name is healthy"
done
