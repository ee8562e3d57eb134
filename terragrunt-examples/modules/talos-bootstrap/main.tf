locals {
  # Names sort in numeric order. The first control plane node is bootstrapped.
  first = sort([for name, node in var.nodes : name if node.role == "controlplane"])[0]
}

module "no_mocks" {
  source = "../no-mocks"
  values = [for name, node in var.nodes : node.address]
}

# Use each node's own address. The control plane VIP does not exist before the bootstrap.
resource "talos_machine_configuration_apply" "node" {
  for_each = var.nodes

  client_configuration        = var.client_configuration
  machine_configuration_input = var.machine_configurations[each.key]
  node                        = each.value.address
  endpoint                    = each.value.address

  depends_on = [module.no_mocks]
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
