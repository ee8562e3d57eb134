locals {
  # Names sort in numeric order. The first control plane node is bootstrapped.
  first = sort([for name, node in var.nodes : name if node.role == "controlplane"])[0]

  # talos-config knows only what it generated last, which the nodes may never have received.
  etcd_subnets = {
    for side, texts in { applied = var.applied_configurations, desired = var.machine_configurations } :
    side => try(nonsensitive(yamldecode(split("\n---\n", texts[local.first])[0]).cluster.etcd.advertisedSubnets), [])
  }
  keeps_addresses = length(local.etcd_subnets.applied) == 0 || local.etcd_subnets.applied == local.etcd_subnets.desired || anytrue([for node in var.nodes : startswith(node.address, "mock-")])

  replace_flags = join(" ", [for name in keys(var.nodes) : "-replace='talos_machine_configuration_apply.node[\"${name}\"]'"])
  is_up_to_date = alltrue(values(var.observation.was_applied))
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

  depends_on = [module.no_mocks, module.settings]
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

    precondition {
      condition     = local.keeps_addresses || each.key != local.first
      error_message = "The nodes have etcd on ${join(", ", local.etcd_subnets.applied)}, and these configurations would move it, which loses the quorum. Nothing was changed. Regenerate them in config with `terragrunt apply -var 'previous_outputs={}' -var ${startswith(try(local.etcd_subnets.applied[0], ""), "fd00:255:") ? "frr=true" : "bgp=false"}`."
    }

    # ignore_changes does not cover an attribute that a newer provider computes. Its update would send the first
    # configuration again, to all nodes at once. A replacement sends the current one, which is safe if they have it.
    postcondition {
      condition = (local.is_up_to_date && self.machine_configuration_input == var.machine_configurations[each.key]) || alltrue([
        for name, value in self : contains(lookup(var.observation.first_attributes, each.key, [name]), name) if value != null
      ])
      error_message = "This version of siderolabs/talos would send ${each.key} its first configuration again. Nothing was changed. ${local.is_up_to_date ? "Apply once with ${local.replace_flags}" : "First revert the pending change of the configurations in config, and plan again."}"
    }
  }

  depends_on = [module.no_mocks]
}

# Every later configuration. These run in parallel, so Talos must refuse one that needs a reboot. After a rollout, the nodes
# already have it.
resource "talos_machine_configuration_apply" "update" {
  for_each = var.nodes

  client_configuration        = var.client_configuration
  machine_configuration_input = var.machine_configurations[each.key]
  node                        = each.value.address
  endpoint                    = each.value.address
  apply_mode                  = each.key == var.reboot_node ? "auto" : "no_reboot"

  # Runs once for each VM. A resource of its own would be a change for existing clusters.
  provisioner "local-exec" {
    command     = var.health_checks && each.value.role == "controlplane" ? "exec sh \"$SCRIPTS/await-member.sh\"" : "exit 0"
    quiet       = true
    environment = merge(local.script_environment, { NODE = each.key })
  }

  lifecycle {
    replace_triggered_by = [terraform_data.machine[each.key]]

    # Talos' own refusal quotes a diff, whose context can hold secrets.
    precondition {
      condition     = var.rolling_upgrades || each.key == var.reboot_node || try(local.observed[each.key].change, "") != "reboot"
      error_message = "The change needs a reboot of ${each.key}. Nothing was changed. Set rolling_upgrades = true, or apply one node at a time with -var reboot_node=${each.key} -target='talos_machine_configuration_apply.update[\"${each.key}\"]'"
    }
    precondition {
      condition     = var.rolling_upgrades || !startswith(try(local.observed[each.key].change, ""), "rejected")
      error_message = "Nothing was changed. The configuration of ${each.key} is ${try(local.observed[each.key].change, "")}"
    }
  }

  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this, terraform_data.rollout]
}

resource "talos_machine_bootstrap" "this" {
  client_configuration = var.client_configuration
  node                 = var.nodes[local.first].address
  endpoint             = var.nodes[local.first].address

  # The provider would retry for ten minutes, and then fail with AlreadyExists.
  lifecycle {
    precondition {
      condition     = var.observation.is_bootstrapped != false || !anytrue([for node in local.observed : node.is_voter])
      error_message = "etcd is already bootstrapped, but an interrupted apply did not record that. Run `terragrunt import talos_machine_bootstrap.this machine_bootstrap`, and apply again."
    }
  }

  depends_on = [talos_machine_configuration_apply.node]
}

resource "talos_cluster_kubeconfig" "this" {
  client_configuration = var.client_configuration
  node                 = var.nodes[local.first].address
  endpoint             = var.nodes[local.first].address

  depends_on = [talos_machine_bootstrap.this]
}
