# The machine configurations of a cluster. Per-cluster settings are in cluster.hcl.

locals {
  common    = find_in_parent_folders("common")
  talos     = read_terragrunt_config("${local.common}/units/talos.hcl").locals
  schematic = read_terragrunt_config("${local.common}/install-schematic.hcl").locals
  unit      = basename(dirname(find_in_parent_folders("cluster.hcl")))
  own       = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  cluster   = merge(local.talos.defaults, local.own)
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "talos-config")

  before_hook "prepare" {
    commands = local.talos.generating_commands
    execute  = ["sh", "../settings/scripts/prepare-talos.sh", local.talos.refuses_destroy ? local.unit : ""]
  }

  # The state decides the addresses and the peering of an existing cluster. A destroy must not depend on them.
  before_hook "previous_outputs" {
    commands = get_terraform_commands_that_need_vars()
    execute  = ["sh", "scripts/previous-outputs.sh", local.talos.destroys ? "ignore" : "read"]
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

# No node accepts other secrets, so this also refuses -replace. prevent_destroy must be a literal, so the module cannot take it as a variable.
generate "protection" {
  path      = "protection_override.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    resource "talos_machine_secrets" "this" {
      lifecycle {
        prevent_destroy = ${local.talos.is_protected}
      }
    }
  EOF
}

# Ordering only. No output of compute is needed, because all addresses are derived from the cluster ID.
dependencies {
  paths = ["../compute"]
}

dependency "registry" {
  config_path = "${get_terragrunt_dir()}/../../../artifacts/registry"
  enabled     = try(local.cluster.artifact_overrides.iso_file_id == null, true)

  mock_outputs                            = local.talos.registry_mock
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

dependency "images" {
  config_path = "${get_terragrunt_dir()}/../../../artifacts/images"
  enabled     = try(local.cluster.artifact_overrides.installer_image == null, true)

  mock_outputs = {
    installer_image = "mock-registry.invalid/talos-frr-installer:${local.talos.versions.talos_version}"
    talos_image_id  = "mock-schematic-id"
    talos_version   = local.talos.versions.talos_version
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = {
  # The hook of the same name overrides this, or fails the run.
  previous_outputs = {}

  bgp_gateway = lookup(local.talos.proxmox, "bgp_gateway", {})
  artifacts = {
    registry = dependency.registry.outputs
    images   = dependency.images.outputs
    versions = local.talos.versions
    has_frr  = lookup(local.schematic, "has_frr", local.schematic.mode == "imager")
  }
}
