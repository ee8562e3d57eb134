# Refuses to destroy a unit that Talos clusters depend on, unless its state is empty.
# Argument: the cluster's directory, or none for a unit that all clusters share.
state=$("$TG_CTX_TF_PATH" state pull) || exit 1
printf '%s' "$state" | grep -q '"mode": *"managed"' || exit 0
if [ $# -eq 0 ]; then
  echo "The networks and firewall rules of the clusters are protected, and nothing was destroyed. If no cluster uses them any more, set TALOS_PROTECTED=false and run the command again." >&2
else
  echo "clusters/$1 is protected, and nothing was destroyed. To destroy its VMs, etcd data and secrets, set TALOS_PROTECTED=false and run 'terragrunt run --all destroy' in the cluster's directory. Never destroy config alone: its nodes would keep running, and accept no other secrets." >&2
fi
exit 1
