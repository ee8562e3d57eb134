# Bootstraps Kubernetes on a cluster's VMs.

locals {
  live     = dirname(find_in_parent_folders("root.hcl"))
  versions = read_terragrunt_config("${local.live}/common/versions.hcl").locals
  clusters = read_terragrunt_config("${local.live}/common/cluster-index.hcl").locals

  # The index tolerates a file that cannot be read, so read it here to show the error.
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  name    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  cluster = merge(local.clusters.defaults, try(local.clusters.clusters[local.name], local.own))
  refusal = lookup(local.clusters.refusal_of, local.name, "")

  variables_file = "nodes.auto.tfvars.json"

  # Only a plan or an apply contacts the nodes.
  contacts_nodes = contains(["plan", "apply"], get_terraform_command()) && !local.clusters.destroys
  depth          = !local.contacts_nodes ? "state" : try(local.cluster.rolling_upgrades ? "changes" : local.cluster.health_checks ? "health" : "state", "state")

  # The mocks use the real node names, so that a plan is accurate before the VMs exist.
  mock_nodes = merge(
    { for i in range(local.cluster.controlplanes) : format("%scp%02d", local.cluster.cluster_name, i + 1) => { role = "controlplane", address = "mock-address" } },
    { for i in range(local.cluster.workers) : format("%swk%02d", local.cluster.cluster_name, i + 1) => { role = "worker", address = "mock-address" } },
  )
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "talos-bootstrap")

  before_hook "protected" {
    commands = ["plan", "apply", "destroy"]
    execute  = concat(local.clusters.protect, [local.cluster.cluster_name])
    if       = local.clusters.refuses_destroy
  }

  before_hook "shared_names" {
    commands = ["plan", "apply"]
    execute  = local.clusters.check_shared_names
  }

  before_hook "refusal" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", local.refusal]
    if       = local.refusal != ""
  }

  before_hook "private_variables" {
    commands = local.clusters.private.commands
    execute  = local.clusters.private.execute
  }

  before_hook "observe" {
    commands = get_terraform_commands_that_need_vars()
    execute  = concat(["sh", "scripts/observe.sh", local.variables_file, local.depth], get_terraform_cli_args())
  }
}

# Terragrunt passes each input in an environment variable, which Linux limits to 128 KiB, and which is no place for secrets.
generate "nodes" {
  path              = local.variables_file
  if_exists         = "overwrite"
  disable_signature = true
  contents = jsonencode({
    nodes                  = dependency.config.outputs.nodes
    machine_configurations = dependency.config.outputs.machine_configurations
    client_configuration   = dependency.config.outputs.client_configuration
  })
}

dependency "config" {
  config_path = "${get_terragrunt_dir()}/../config"

  mock_outputs = {
    nodes                  = local.mock_nodes
    talos_version          = local.versions.talos_version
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
  cluster_name     = local.cluster.cluster_name
  cilium_version   = local.versions.cilium_version
  ipv6             = try(local.cluster.network.ipv6, true)
  machine_ids      = dependency.compute.outputs.machine_ids
  talos_version    = dependency.config.outputs.talos_version
  health_checks    = local.cluster.health_checks
  rolling_upgrades = local.cluster.rolling_upgrades
  variables_file   = local.variables_file
}
