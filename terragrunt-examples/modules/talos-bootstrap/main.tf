locals {
  # Names sort in numeric order. The first control plane node is bootstrapped.
  first = sort([for name, node in var.nodes : name if node.role == "controlplane"])[0]
}

module "no_mocks" {
  source = "../no-mocks"
  values = concat([for name, node in var.nodes : node.address], values(var.machine_ids))
}

resource "terraform_data" "machine" {
  for_each = var.nodes

  # The plan shows this text when the ID changes.
  input = join("", [
    "VM ${lookup(var.machine_ids, each.key, "")}",
    each.value.role == "controlplane" ? ". If it replaces a VM, first remove the old etcd member with `talosctl etcd remove-member ID`" : "",
  ])

  depends_on = [module.no_mocks]
}

# The first configuration of a VM. Maintenance mode accepts no apply_mode that rules out a reboot.
# Use each node's own address. The control plane VIP does not exist before the bootstrap.
resource "talos_machine_configuration_apply" "node" {
  for_each = var.nodes

  client_configuration        = var.client_configuration
  machine_configuration_input = var.machine_configurations[each.key]
  node                        = each.value.address
  endpoint                    = each.value.address

  lifecycle {
    ignore_changes       = all
    replace_triggered_by = [terraform_data.machine[each.key]]
  }

  depends_on = [module.no_mocks]
}

# Every later configuration. These run in parallel, so Talos must refuse one that needs a reboot.
resource "talos_machine_configuration_apply" "update" {
  for_each = var.nodes

  client_configuration        = var.client_configuration
  machine_configuration_input = var.machine_configurations[each.key]
  node                        = each.value.address
  endpoint                    = each.value.address
  apply_mode                  = each.key == var.reboot_node ? "auto" : "no_reboot"

  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this]
}

resource "talos_machine_bootstrap" "this" {
  client_configuration = var.client_configuration
  node                 = var.nodes[local.first].address
  endpoint             = var.nodes[local.first].address

  depends_on = [talos_machine_configuration_apply.node]
}

resource "talos_cluster_kubeconfig" "this" {
  client_configuration = var.client_configuration
  node                 = var.nodes[local.first].address
  endpoint             = var.nodes[local.first].address

  depends_on = [talos_machine_bootstrap.this]
}
