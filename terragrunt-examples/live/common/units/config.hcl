# The machine configurations of a cluster. Per-cluster settings are in cluster.hcl.

locals {
  live      = dirname(find_in_parent_folders("root.hcl"))
  versions  = read_terragrunt_config("${local.live}/common/versions.hcl").locals
  schematic = read_terragrunt_config("${local.live}/common/install-schematic.hcl").locals
  prefixes  = read_terragrunt_config("${local.live}/common/ipv6-prefixes.hcl").locals.prefixes
  proxmox   = read_terragrunt_config("${local.live}/common/proxmox.hcl").locals
  clusters  = read_terragrunt_config("${local.live}/common/cluster-index.hcl").locals

  # The index tolerates a file that cannot be read, so read it here to show the error.
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  name    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  cluster = merge(local.clusters.defaults, try(local.clusters.clusters[local.name], local.own))
  refusal = lookup(local.clusters.refusal_of, local.name, "")

  # Unset, empty and null all select the shared artifact.
  given     = { for key, value in try(merge({}, local.cluster.artifact_overrides), {}) : key => value if value != null }
  overrides = merge({ installer_image = null, iso_file_id = null, talos_version = null, kubernetes_version = null }, local.given)

  uses_shared_iso       = local.overrides.iso_file_id == null
  uses_shared_installer = local.overrides.installer_image == null

  patches = merge({ for key in ["controlplane_patches", "worker_patches"] : key => local.cluster[key] }, {
    # In this setting, a doubled $ before a brace is an escape, as it is in Terragrunt's inputs.
    config_patches = [for patch in local.cluster.config_patches : replace(patch, format("%s{", "$$"), format("%s{", "$"))]
    node_patches   = { for node, override in local.cluster.node_overrides : node => override.config_patches if try(override.config_patches != null, false) }
  })
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "talos-config")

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

  # The state decides the addresses and the peering of an existing cluster. A destroy must not depend on them.
  before_hook "previous_outputs" {
    commands = get_terraform_commands_that_need_vars()
    execute  = ["sh", "${local.live}/common/units/previous-outputs.sh", local.clusters.destroys ? "ignore" : "read"]
  }
}

# Terragrunt passes each input in an environment variable, which Linux limits to 128 KiB.
generate "patches" {
  path              = "patches.auto.tfvars.json"
  if_exists         = "overwrite"
  disable_signature = true
  contents          = jsonencode({ for key, value in local.patches : key => value if length(value) > 0 })
}

# No node accepts other secrets, so this also refuses -replace. prevent_destroy must be a literal, so the module cannot take it as a variable.
generate "protection" {
  path      = "protection_override.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    resource "talos_machine_secrets" "this" {
      lifecycle {
        prevent_destroy = ${local.clusters.is_protected}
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
  enabled     = local.uses_shared_iso

  mock_outputs = {
    talos_image_file_ids  = { for node in local.cluster.proxmox_nodes : node => "${local.proxmox.image_storage}:iso/mock-talos-image.iso" }
    talos_image_file_name = "mock-talos-image.iso"
    talos_image_id        = "mock-schematic-id"
    talos_version         = local.versions.talos_version
    kubernetes_version    = local.versions.kubernetes_version
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

dependency "images" {
  config_path = "${get_terragrunt_dir()}/../../../artifacts/images"
  enabled     = local.uses_shared_installer

  mock_outputs = {
    installer_image = "mock-registry.invalid/talos-frr-installer:${local.versions.talos_version}"
    talos_image_id  = "mock-schematic-id"
    talos_version   = local.versions.talos_version
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = merge({ for key in ["mesh_interface", "install_disk", "bgp"] : key => local.cluster[key] if local.cluster[key] != null }, {
  cluster_id    = local.cluster.cluster_id
  cluster_name  = local.cluster.cluster_name
  controlplanes = local.cluster.controlplanes
  workers       = local.cluster.workers
  proxmox_nodes = local.cluster.proxmox_nodes
  network       = local.cluster.network
  gua_prefix    = lookup(local.prefixes, tostring(local.cluster.cluster_id), null)

  nameservers = local.cluster.nameservers

  installer_image         = local.uses_shared_installer ? dependency.images.outputs.installer_image : local.overrides.installer_image
  installer_talos_version = local.uses_shared_installer ? dependency.images.outputs.talos_version : null
  talos_image_id          = local.uses_shared_iso ? dependency.registry.outputs.talos_image_id : null
  boot_talos_version      = local.uses_shared_iso ? dependency.registry.outputs.talos_version : try(regex("v1\\.[0-9]+\\.[0-9]+", local.overrides.iso_file_id), null)

  # The shared versions are those that were built, or those of versions.hcl for a cluster that uses no shared artifact.
  talos_version      = coalesce(local.overrides.talos_version, local.uses_shared_iso ? dependency.registry.outputs.talos_version : local.uses_shared_installer ? dependency.images.outputs.talos_version : local.versions.talos_version)
  kubernetes_version = coalesce(local.overrides.kubernetes_version, local.uses_shared_iso ? dependency.registry.outputs.kubernetes_version : local.versions.kubernetes_version)

  artifact_overrides = local.given
  # Use the version that was built, which may differ from the current versions.hcl.
  shared_talos_version = local.uses_shared_installer ? dependency.images.outputs.talos_version : null

  installer_has_frr = local.uses_shared_installer ? local.schematic.has_frr : null
  bgp_gateway       = try(local.proxmox.bgp_gateway, {})
})
