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
real() { "$TALOSCTL" --talosconfig "$config" --endpoints "$address" --nodes "$address" "$@"; }

# With AS_1_14, it has the flags of v1.14.0-rc.1 (helpers/mode.go, upgrade.go), whose ApplyConfiguration never needs a reboot.
case "${AS_1_14:+1.14} $* " in
"1.14 upgrade --help ") echo "--drain-timeout duration" && exit ;;
1.14*" --drain-timeout "*) echo "draining for $previous" ;;
1.14*" --mode reboot "*) echo 'invalid argument "reboot" for "-m, --mode" flag' >&2 && exit 1 ;;
1.14*" --dry-run "*) exec "$TALOSCTL" "$@" --mode staged ;;
*" --help "* | *" --drain-timeout "*) exec "$TALOSCTL" "$@" ;;
esac

case " $* " in
*" get machinestatus "*)
  # Without Kubernetes, no Node is ever ready.
  status=$("$TALOSCTL" "$@")
  printf '%s' "$status" | jq '.spec.status |= (del(.unmetConditions[]? | select(.name == "nodeReady")) | .ready = (.unmetConditions | length == 0))'
  ;;
*" upgrade "* | *" rollback "*)
  # Like the real commands, this leaves the configuration as it is. See node.sh for the new version.
  case $address in *,*) echo "several nodes would be upgraded at once" >&2 && exit 1 ;; esac
  real get machineconfig v1alpha1 -o json | jq -j .spec >"$SITE/upgraded.yaml"
  (umask 022 && echo "${image##*:}" >"$SITE/${address##*:}.version")
  real apply-config --mode reboot --file "$SITE/upgraded.yaml"
  ;;
*" reboot --wait=false "*)
  # A container reboots only for a configuration. A node has a persistent one once it has been sent one since its boot.
  real get machineconfig -o json | jq -js 'min_by(.metadata.id).spec' >"$SITE/staged.yaml" &&
    real apply-config --mode reboot --file "$SITE/staged.yaml"
  ;;
*) exec "$TALOSCTL" "$@" ;;
esac
