# Sets the variable filtered_nodes from the state. Argument: the cluster's security group.
rm -f firewalls.auto.tfvars
state=$("$TG_CTX_TF_PATH" state pull) || exit 1
resources=''
case $state in *proxmox_virtual_environment_firewall_rules*) resources=$("$TG_CTX_TF_PATH" state list) || exit 1 ;; esac
{
  echo 'filtered_nodes = {'
  printf '%s\n' "$resources" | awk -F '"' -v group="$1" '/^proxmox_virtual_environment_firewall_rules\.node\[/ {print $2, "=", FS group FS}'
  echo '}'
} >firewalls.auto.tfvars
