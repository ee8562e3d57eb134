# Filters the VMs' incoming traffic with a security group, once the firewall of the Proxmox cluster is enabled.
#
# bpg/proxmox deletes a VM's rules, but only forgets its options, so removing both would leave the policy DROP without a rule.
# A VM that was filtered therefore keeps both, and its firewall is disabled. A last rule that drops is no alternative, because
# Proxmox inserts a new rule first.

locals {
  is_filtering = local.cluster.security_group != null

  # In an import, resources without a state are unknown, and only then can any attribute of them be read.
  vms         = proxmox_virtual_environment_vm.node
  records     = terraform_data.filtered
  has_vms     = try([local.vms.is_unknown, false][1], true)
  has_records = try([local.records.is_unknown, false][1], true)

  flagged = !local.has_vms ? [] : [for name, vm in local.vms : name if contains(vm.network_device[*].firewall, true)]
  former_groups = var.filtered_nodes != null ? var.filtered_nodes : !local.has_records ? {} : {
    for name, record in local.records : name => record.input if record.input != null
  }
  groups = local.is_filtering ? { for name, node in module.plan.nodes : name => local.cluster.security_group } : {
    for name, group in local.former_groups : name => group if can(module.plan.nodes[name])
  }
}

# Remembers the group for a caller without filtered_nodes. A VM that only its operator has filtered has none.
resource "terraform_data" "filtered" {
  for_each = toset(var.filtered_nodes != null ? [] : local.is_filtering ? keys(module.plan.nodes) : local.flagged)
  input    = local.cluster.security_group

  lifecycle {
    ignore_changes = [input]

    postcondition {
      condition     = !local.is_filtering || self.input != null
      error_message = "The firewall of ${each.key} could not be turned off again. Apply once with -replace='terraform_data.filtered[\"${each.key}\"]'."
    }
  }
}

resource "proxmox_virtual_environment_firewall_rules" "node" {
  for_each = local.groups

  node_name = proxmox_virtual_environment_vm.node[each.key].node_name
  vm_id     = module.plan.nodes[each.key].vm_id

  rule {
    security_group = each.value
  }

  # Proxmox deletes the firewall of a VM with it.
  lifecycle {
    replace_triggered_by = [terraform_data.machine[each.key]]
  }
}

# After the rules, so that the policy never drops traffic that they accept.
resource "proxmox_virtual_environment_firewall_options" "node" {
  for_each = local.groups

  node_name     = proxmox_virtual_environment_firewall_rules.node[each.key].node_name
  vm_id         = module.plan.nodes[each.key].vm_id
  enabled       = local.is_filtering
  input_policy  = local.is_filtering ? "DROP" : "ACCEPT"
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
    if local.is_filtering && !alltrue([for device in vm.network_device : device.firewall == true])
  ]
}

# An apply never changes the interfaces of existing VMs, because Proxmox would reconnect all of them at once.
check "interfaces_are_filtered" {
  assert {
    condition     = length(local.unfiltered) == 0
    error_message = "The security group does not filter ${join(", ", local.unfiltered)} yet. In Proxmox, select Firewall on each network device, one VM at a time."
  }
}
