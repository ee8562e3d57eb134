# Filters the VMs' incoming traffic with a security group, once the firewall of the Proxmox cluster is enabled.

resource "proxmox_virtual_environment_firewall_rules" "node" {
  for_each = { for name, node in module.plan.nodes : name => node if local.cluster.security_group != null }

  node_name = proxmox_virtual_environment_vm.node[each.key].node_name
  vm_id     = each.value.vm_id

  rule {
    security_group = local.cluster.security_group
  }

  # Proxmox deletes the firewall of a VM with it.
  lifecycle {
    replace_triggered_by = [terraform_data.machine[each.key]]
  }
}

# After the rules, so that the policy never drops traffic that they accept.
resource "proxmox_virtual_environment_firewall_options" "node" {
  for_each = { for name, node in module.plan.nodes : name => node if local.cluster.security_group != null }

  node_name     = proxmox_virtual_environment_firewall_rules.node[each.key].node_name
  vm_id         = each.value.vm_id
  enabled       = true
  input_policy  = "DROP"
  output_policy = "ACCEPT"
  ndp           = true

  # The VIP moves between the control planes.
  ipfilter = false

  lifecycle {
    replace_triggered_by = [terraform_data.machine[each.key]]
  }
}

locals {
  unfiltered = [
    for name, vm in proxmox_virtual_environment_vm.node : name
    if local.cluster.security_group != null && !alltrue([for device in vm.network_device : device.firewall == true])
  ]
}

# An apply never changes the interfaces of existing VMs, because Proxmox would reconnect all of them at once.
check "interfaces_are_filtered" {
  assert {
    condition     = length(local.unfiltered) == 0
    error_message = "The security group does not filter ${join(", ", local.unfiltered)} yet. In Proxmox, select Firewall on each network device, one VM at a time."
  }
}
