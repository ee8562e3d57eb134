# Waits until each of NODES, which were unreachable during the plan, has shown that it is new.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/talos.sh"
load

one_node="-var health_checks=false -var rolling_upgrades=false -target='talos_machine_configuration_apply.node[\"NAME\"]'"
unanswered() { case $(access "$1") in unreachable | foreign) echo "$1 is unreachable, or has other secrets" ;; esac }
echo "Waiting for $NODES to boot. To configure another new VM first, interrupt this apply, and apply with $one_node"
for name in $NODES; do
  await 0 unanswered "$name" || fail "$complaint after $TIMEOUT_SECONDS s. No node was changed. Check its VM and network, and apply again. To configure another new VM meanwhile, apply with $one_node"
  [ "$(access "$name")" = maintenance ] || fail "$name is already configured. Nothing was changed. Apply again to compare it first."
done
