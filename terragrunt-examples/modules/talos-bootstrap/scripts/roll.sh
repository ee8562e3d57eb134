# Takes the steps that rollout.tf planned, one node at a time. The next plan resumes after a failure.
# Each line of STEPS has a node, whether the step is a revert, the mode of its configuration, and the installer to upgrade with
# or "previous".
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
[ -n "$STEPS" ] || exit 0
[ "$IS_CURRENT" = true ] || fail "The configurations have changed since this plan was saved. Nothing was changed. Plan again."
load

stop() { fail "Stopped at $name: $1. Later nodes were not changed. Repair the node or revert the change, and apply again."; }
boot_id() { talos "$1" read /proc/sys/kernel/random/boot_id 2>/dev/null; }
unreachable() { [ -n "$(boot_id "$1")" ] || echo "$1 is unreachable"; }
same_boot() { case $(boot_id "$1") in '' | "$2") echo "$1 has not come back from its reboot" ;; esac }

# The member of a deleted VM still counts towards the quorum.
quorum_risk() {
  is_controlplane "$1" || return 0
  for other in $(controlplanes); do [ "$other" = "$1" ] || is_voter "$other" || echo "etcd needs $1 while $other has no voting member"; done
  members=$(talos "$1" etcd members 2>/dev/null | grep -c https://)
  [ "$members" -eq "$(controlplanes | wc -l)" ] || echo "etcd has $members members, which is not one for each control plane"
}

# An election makes a voter fail one request.
may_vote() { is_controlplane "$1" && { is_voter "$1" || { sleep 10 && is_voter "$1"; }; }; }
problems() { for other in $(nodes); do problem "$other"; done && quorum_risk "$1"; }

unverified=''
while read -r name is_revert mode image; do
  if [ "$mode" = unknown ]; then
    await 0 unreachable "$name" || stop "$complaint"
    [ "$(change "$name")" = none ] || fail "$name is reachable now, but its steps could not be planned. Apply again."
    continue
  fi

  # A repair or a revert must not wait for the health that it restores. It waits only where it would cost the quorum.
  was_healthy=true
  [ -z "$(problem "$name")" ] || was_healthy=false
  if [ $was_healthy:"$is_revert" = true:false ]; then
    await 0 problems "$name" || stop "$complaint"
  elif [ "$is_revert:$mode:$image" != true:no-reboot: ] && may_vote "$name"; then
    await 0 quorum_risk "$name" || stop "$complaint"
  fi

  if [ -n "$image" ]; then
    boot=$(boot_id "$name") || stop "it is unreachable"
    if [ "$image" = previous ]; then
      echo "Rolling back $name"
      talos "$name" rollback || stop "the rollback failed"
    else
      echo "Upgrading $name with $image"
      # Through the control planes, from which talosctl gets the kubeconfig to drain the node.
      talosctl --talosconfig "$work/talosconfig" --nodes "$(address "$name")" upgrade --image "$image" </dev/null ||
        stop "the upgrade failed. If it failed to drain, the node is still cordoned, and boots the new version at its next reboot"
    fi
    await 0 same_boot "$name" "$boot" || stop "$complaint"
    running=$(version "$name")
    [ "$running" = "$TALOS_VERSION" ] || stop "it runs ${running:-an unknown version} after its reboot, not $TALOS_VERSION"
  fi
  if [ "$mode" != none ]; then
    echo "Configuring $name ($mode)"
    boot=$(boot_id "$name") || stop "it is unreachable"
    send "$name" --mode "$mode" || stop "it refused its configuration"
    [ "$mode" = no-reboot ] || await 0 same_boot "$name" "$boot" || stop "$complaint"
  fi

  # A reverted node may need the revert of another one to regain the quorum.
  if [ $was_healthy:"$is_revert" = false:true ]; then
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
