# The VMs of a cluster. Per-cluster settings are in cluster.hcl.

locals {
  common  = find_in_parent_folders("common")
  talos   = read_terragrunt_config("${local.common}/units/talos.hcl").locals
  unit    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  cluster = merge(local.talos.defaults, local.own)

  health_checks = try(coalesce(tobool(local.cluster.health_checks)), true)
  config_unit   = local.health_checks ? "${get_terragrunt_dir()}/../config" : ""

  arguments      = join(" ", get_terraform_cli_args(), [get_env("TF_CLI_ARGS_plan", ""), get_env("TF_CLI_ARGS_apply", "")])
  replaced_nodes = flatten(regexall("-replace[= ]'?proxmox_virtual_environment_vm\\.node\\[\"([^\"]+)\"\\]", local.arguments))
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "talos-compute")

  before_hook "prepare" {
    commands = local.talos.generating_commands
    execute  = ["sh", "../settings/scripts/prepare-talos.sh", local.talos.refuses_destroy ? local.unit : ""]
  }

  before_hook "controlplanes" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "scripts/keep-controlplanes.sh", tostring(local.cluster.cluster_id), local.config_unit],
      [for i in range(local.cluster.controlplanes) : format("%scp%02d", local.cluster.cluster_name, i + 1)],
    )
  }

  before_hook "quorum" {
    commands = ["plan", "apply"]
    execute  = concat(["sh", "scripts/keep-quorum.sh", local.config_unit], local.replaced_nodes)
  }
}

# Terragrunt passes each input in an environment variable, which Linux limits to 128 KiB, and which is no place for patches.
# Without mutable, Terragrunt 1.2 and later would keep this file, with its secrets, in ~/.cache for ever.
# Earlier versions reject that argument in a block, but ignore it in this form.
generate = {
  settings = {
    path              = "settings.auto.tfvars.json"
    if_exists         = "overwrite"
    disable_signature = true
    mutable           = true
    contents = jsonencode({
      settings = merge(read_terragrunt_config("${local.common}/units/cluster-index.hcl").locals.settings, { unit = local.unit, own = local.own })
    })
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.talos.provider
}

# Ordering only: a VM needs its bridge and its security group.
dependencies {
  paths = concat(["../../../common/0-sdn-setup"], try(local.cluster.firewall ? ["../../../common/1-firewall"] : [], []))
}

dependency "registry" {
  config_path = "${get_terragrunt_dir()}/../../../artifacts/registry"

  # When disabled, that unit need not exist. Its outputs are then the mocks, which the module ignores.
  enabled = try(local.cluster.artifact_overrides.iso_file_id == null, true)

  mock_outputs                            = local.talos.registry_mock
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = {
  artifacts = { registry = dependency.registry.outputs, versions = local.talos.versions }
}
