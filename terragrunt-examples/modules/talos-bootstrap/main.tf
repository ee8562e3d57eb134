locals {
  # Names sort in numeric order. The first control plane node is bootstrapped.
  first = sort([for name, node in var.nodes : name if node.role == "controlplane"])[0]

  # talos-config knows only what it generated last, which the nodes may never have received.
  etcd_subnets = {
    for side, texts in { applied = var.applied_configurations, desired = var.machine_configurations } :
    side => try(nonsensitive(yamldecode(split("\n---\n", texts[local.first])[0]).cluster.etcd.advertisedSubnets), [])
  }
  keeps_addresses = length(local.etcd_subnets.applied) == 0 || local.etcd_subnets.applied == local.etcd_subnets.desired || anytrue([for node in var.nodes : startswith(node.address, "mock-")])

  # Another text would replace every node's first configuration, so it stays, although Talos removes that member itself.
  machines = {
    for name, node in var.nodes : name => join("", [
      "VM ${lookup(var.machine_ids, name, "")}",
      node.role == "controlplane" ? ". If it replaces a VM, first remove the old etcd member with `talosctl etcd remove-member ID`" : "",
    ])
  }

  # A node that is not new gets what it already has, so that only the rollout or `update` changes it.
  first_configurations = merge(var.machine_configurations, { for name in keys(local.compared) : name => var.running_configurations[name] })

  # A node is not new merely because it is unreachable. It may also be booting, so the apply waits for it.
  is_observing = (var.health_checks || var.rolling_upgrades) && var.observation.is_bootstrapped != null
  awaited      = local.is_observing ? [for name in local.unrecorded : name if contains(["unreachable", "unobserved"], local.access[name])] : []

  replace_flags = join(" ", [for name in keys(var.nodes) : "-replace='talos_machine_configuration_apply.node[\"${name}\"]'"])
  is_up_to_date = alltrue(values(var.observation.was_applied))
}

module "no_mocks" {
  source = "../no-mocks"
  values = concat([for name, node in var.nodes : node.address], values(var.machine_ids))
}

resource "terraform_data" "new_nodes" {
  count = length(local.awaited) + var.observation.waits > 0 ? 1 : 0

  triggers_replace = var.observation.waits + min(length(local.awaited), 1)

  provisioner "local-exec" {
    command     = length(local.awaited) > 0 ? "exec sh \"$SCRIPTS/await-maintenance.sh\"" : "exit 0"
    quiet       = true
    environment = merge(local.script_environment, { NODES = join(" ", local.awaited) })
  }

  depends_on = [module.no_mocks]
}

resource "terraform_data" "machine" {
  for_each = var.nodes
  input    = local.machines[each.key]

  depends_on = [module.no_mocks, module.settings, terraform_data.new_nodes]
}

# The first configuration of a VM. Maintenance mode accepts no apply_mode that rules out a reboot.
# Use each node's own address. The control plane VIP does not exist before the bootstrap.
resource "talos_machine_configuration_apply" "node" {
  for_each = var.nodes

  client_configuration        = var.client_configuration
  machine_configuration_input = local.first_configurations[each.key]
  apply_mode                  = local.access[each.key] == "configured" ? "no_reboot" : "auto"
  node                        = each.value.address
  endpoint                    = each.value.address

  lifecycle {
    ignore_changes       = all
    replace_triggered_by = [terraform_data.machine[each.key]]

    precondition {
      condition     = local.keeps_addresses || each.key != local.first
      error_message = "The nodes have etcd on ${join(", ", local.etcd_subnets.applied)}, and these configurations would move it, which loses the quorum. Nothing was changed. ${startswith(try(local.etcd_subnets.applied[0], ""), "fd00:255:") ? "Restore the earlier state of config, which keeps them on the loopbacks." : "Regenerate them in config with `terragrunt apply -var 'previous_outputs={}' -var bgp=false`."}"
    }

    # ignore_changes does not cover an attribute that a newer provider computes. Its update would send the first
    # configuration again, to all nodes at once. A replacement sends the current one, which is safe if they have it.
    postcondition {
      condition = (local.is_up_to_date && self.machine_configuration_input == local.first_configurations[each.key]) || alltrue([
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
      condition     = var.rolling_upgrades || each.key == var.reboot_node || !(contains(local.changing, each.key) && lookup(local.needs_reboot, each.key, false))
      error_message = "The change needs a reboot of ${each.key}. Nothing was changed. Set rolling_upgrades = true, or apply one node at a time with -var reboot_node=${each.key} -target='talos_machine_configuration_apply.update[\"${each.key}\"]'"
    }
    precondition {
      condition     = var.rolling_upgrades || !contains(local.changing, each.key) || !startswith(try(local.observed[each.key].change, ""), "rejected")
      error_message = "Nothing was changed. The configuration of ${each.key} is ${try(local.observed[each.key].change, "")}"
    }
  }

  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this, terraform_data.snapshot, terraform_data.rollout]
}

resource "talos_machine_bootstrap" "this" {
  client_configuration = var.client_configuration
  node                 = var.nodes[local.first].address
  endpoint             = var.nodes[local.first].address

  lifecycle {
    precondition {
      condition     = length(local.refusals) == 0
      error_message = "Nothing was changed.\n${join("\n", local.refusals)}"
    }

    # The provider would retry for ten minutes, and then fail with AlreadyExists.
    precondition {
      condition     = var.observation.is_bootstrapped != false || !anytrue([for node in local.observed : node.is_voter])
      error_message = "etcd is already bootstrapped, but the state does not record that. Run `terragrunt import talos_machine_bootstrap.this machine_bootstrap`, and apply again."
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
