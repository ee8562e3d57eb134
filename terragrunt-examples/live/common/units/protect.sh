# Refuses to destroy a unit of a Talos cluster, unless its state is empty.
# Argument: the cluster's name.
state=$("$TG_CTX_TF_PATH" state pull) || exit 1
printf '%s' "$state" | grep -q '"mode": *"managed"' || exit 0
echo "The cluster $1 is protected, and nothing was destroyed. To destroy its VMs, etcd data and secrets, set TALOS_PROTECTED=false and run the command again." >&2
exit 1
