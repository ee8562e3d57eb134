# Bootstraps Kubernetes on a cluster's VMs.

locals {
  common  = find_in_parent_folders("common")
  talos   = read_terragrunt_config("${local.common}/units/talos.hcl").locals
  unit    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  cluster = merge(local.talos.defaults, local.own)

  variables_file = "nodes.auto.tfvars.json"

  # A rollout needs talosctl, so a cluster without health checks does not inherit rolling_upgrades.
  health_checks    = try(coalesce(tobool(local.cluster.health_checks)), true)
  rollout_settings = [local.cluster, local.own][local.health_checks ? 0 : 1]
  rolling_upgrades = try(coalesce(tobool(local.rollout_settings.rolling_upgrades)), false)

  # Neither value is a safe default.
  lacks_choice = local.health_checks && local.contacts_nodes && lookup(local.cluster, "rolling_upgrades", null) == null
  choices = join(" ", [
    "bootstrap was not run, because rolling_upgrades is not set in common/clusters.hcl or clusters/${local.unit}/cluster.hcl.",
    "With true, an apply upgrades and reboots the nodes, one at a time.",
    "With false, it never upgrades Talos, and changes Kubernetes and the configuration on all nodes at once.",
  ])

  # Only a plan or an apply contacts the nodes.
  contacts_nodes = contains(["plan", "apply"], get_terraform_command()) && !local.talos.destroys
  scope          = local.contacts_nodes && (local.health_checks || local.rolling_upgrades) ? "nodes" : "state"

  # The mocks use the real node names, so that a plan is accurate before the VMs exist.
  mock_roles = merge(
    { for i in range(local.cluster.controlplanes) : format("%scp%02d", local.cluster.cluster_name, i + 1) => "controlplane" },
    { for i in range(local.cluster.workers) : format("%swk%02d", local.cluster.cluster_name, i + 1) => "worker" },
  )
  mock_nodes = { for name, role in local.mock_roles : name => { role = role, address = "mock-address" } }
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "talos-bootstrap")

  before_hook "prepare" {
    commands = local.talos.generating_commands
    execute  = ["sh", "../settings/scripts/prepare-talos.sh", local.talos.refuses_destroy ? local.unit : ""]
  }

  before_hook "observe" {
    commands = get_terraform_commands_that_need_vars()
    execute  = concat(["sh", "scripts/observe.sh", local.variables_file, local.scope], get_terraform_cli_args())
  }
}

# Terragrunt passes each input in an environment variable, which Linux limits to 128 KiB, and which is no place for secrets.
# Without mutable, Terragrunt 1.2 and later would keep this file, with its secrets, in ~/.cache for ever.
# Earlier versions reject that argument in a block, but ignore it in this form.
generate = {
  nodes = {
    path              = local.variables_file
    if_exists         = "overwrite"
    disable_signature = true
    mutable           = true
    contents = jsonencode({
      settings               = merge(read_terragrunt_config("${local.common}/units/cluster-index.hcl").locals.settings, { unit = local.unit, own = local.own })
      nodes                  = dependency.config.outputs.nodes
      machine_configurations = dependency.config.outputs.machine_configurations
      client_configuration   = dependency.config.outputs.client_configuration
    })
  }
}

dependency "config" {
  config_path = "${get_terragrunt_dir()}/../config"

  mock_outputs = {
    nodes                  = local.mock_nodes
    talos_version          = local.talos.versions.talos_version
    machine_configurations = { for name, node in local.mock_nodes : name => "version: v1alpha1\nmachine:\n  type: ${node.role}\ncluster: {}\n" }
    client_configuration   = { ca_certificate = "mock-ca", client_certificate = "mock-certificate", client_key = "mock-key" }
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

dependency "compute" {
  config_path = "${get_terragrunt_dir()}/../compute"

  mock_outputs                            = { machine_ids = { for name, node in local.mock_nodes : name => "mock-machine" } }
  mock_outputs_merge_strategy_with_state  = "shallow"
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "output", "state", "destroy"]
}

inputs = {
  # HCL has no function that raises an error, but a failed conversion prints its argument.
  health_checks = local.lacks_choice ? tobool(local.choices) : local.health_checks

  cluster_name     = local.cluster.cluster_name
  cilium_version   = local.talos.versions.cilium_version
  machine_ids      = dependency.compute.outputs.machine_ids
  talos_version    = dependency.config.outputs.talos_version
  rolling_upgrades = local.rolling_upgrades
  variables_file   = local.variables_file

  backup_secrets_file = "${read_terragrunt_config("${local.common}/units/secrets.hcl").locals.directory}/${local.unit}.tfvars"
}
