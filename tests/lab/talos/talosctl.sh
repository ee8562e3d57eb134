#!/bin/sh
# The real talosctl, with stand-ins for what a node in a container cannot do. Environment: SITE, and TALOSCTL, the real one.
set -eu
previous='' image=v1.11.5
for argument; do
  case $previous in
  --talosconfig) config=$argument ;;
  --nodes) address=$argument ;;
  --image) image=$argument ;;
  esac
  previous=$argument
done

case " $* " in
*" get machinestatus "*)
  # Without Kubernetes, no Node is ever ready.
  status=$("$TALOSCTL" "$@")
  printf '%s' "$status" | jq '.spec.status |= (del(.unmetConditions[]? | select(.name == "nodeReady")) | .ready = (.unmetConditions | length == 0))'
  ;;
*" upgrade "* | *" rollback "*)
  # Like the real commands, this leaves the configuration as it is. See node.sh for the new version.
  case $address in *,*) echo "several nodes would be upgraded at once" >&2 && exit 1 ;; esac
  real() { "$TALOSCTL" --talosconfig "$config" --endpoints "$address" --nodes "$address" "$@"; }
  real get machineconfig v1alpha1 -o json | jq -j .spec >"$SITE/upgraded.yaml"
  (umask 022 && echo "${image##*:}" >"$SITE/${address##*:}.version")
  real apply-config --mode reboot --file "$SITE/upgraded.yaml"
  ;;
*) exec "$TALOSCTL" "$@" ;;
esac
