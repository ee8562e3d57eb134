# The VMs of a cluster. Per-cluster settings are in cluster.hcl.

locals {
  live     = dirname(find_in_parent_folders("root.hcl"))
  versions = read_terragrunt_config("${local.live}/common/versions.hcl").locals
  prefixes = read_terragrunt_config("${local.live}/common/ipv6-prefixes.hcl").locals.prefixes
  proxmox  = read_terragrunt_config("${local.live}/common/proxmox.hcl").locals
  clusters = read_terragrunt_config("${local.live}/common/cluster-index.hcl").locals

  # The index tolerates a file that cannot be read, so read it here to show the error.
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  name    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  cluster = merge(local.clusters.defaults, try(local.clusters.clusters[local.name], local.own))
  refusal = lookup(local.clusters.refusal_of, local.name, "")

  # Unset, empty and null all select the shared artifact.
  given     = { for key, value in try(merge({}, local.cluster.artifact_overrides), {}) : key => value if value != null }
  overrides = merge({ installer_image = null, iso_file_id = null, talos_version = null, kubernetes_version = null }, local.given)

  uses_shared_iso = local.overrides.iso_file_id == null

  # The hook `refusal` reports another type.
  has_firewall = try(tobool(local.cluster.firewall), false)
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "talos-compute")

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

  before_hook "controlplanes" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "${local.live}/common/units/keep-controlplanes.sh", tostring(local.cluster.cluster_id)],
      [for i in range(local.cluster.controlplanes) : format("%scp%02d", local.cluster.cluster_name, i + 1)],
    )
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.proxmox.provider
}

# Ordering only: a VM needs its bridge and its security group.
dependencies {
  paths = concat(["../../../common/0-sdn-setup"], local.has_firewall ? ["../../../common/1-firewall"] : [])
}

dependency "registry" {
  config_path = "${get_terragrunt_dir()}/../../../artifacts/registry"

  # When disabled, the registry unit need not exist. Its outputs are then the mocks, even in an apply, but no input uses
  # them.
  enabled = local.uses_shared_iso

  mock_outputs = {
    talos_image_file_ids  = { for node in local.cluster.proxmox_nodes : node => "${local.proxmox.image_storage}:iso/mock-talos-image.iso" }
    talos_image_file_name = "mock-talos-image.iso"
    talos_image_id        = "mock-schematic-id"
    talos_version         = local.versions.talos_version
    kubernetes_version    = local.versions.kubernetes_version
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = {
  cluster_id      = local.cluster.cluster_id
  cluster_name    = local.cluster.cluster_name
  controlplanes   = local.cluster.controlplanes
  workers         = local.cluster.workers
  proxmox_nodes   = local.cluster.proxmox_nodes
  storage_default = local.cluster.storage_default
  network         = local.cluster.network
  node_overrides  = { for node, override in local.cluster.node_overrides : node => { for key, value in merge({}, override) : key => value if key != "config_patches" } }
  security_group  = local.has_firewall ? "talos-${local.cluster.cluster_id}" : null
  gua_prefix      = lookup(local.prefixes, tostring(local.cluster.cluster_id), null)

  # Each VM boots the file on its own Proxmox node. On shared storage, all nodes use the same file.
  talos_image_file_ids = {
    for node in local.cluster.proxmox_nodes : node => local.uses_shared_iso ? lookup(dependency.registry.outputs.talos_image_file_ids, node, null) : local.overrides.iso_file_id
  }

  # The module prefers the version in the tag of a custom installer.
  talos_version      = coalesce(local.overrides.talos_version, local.uses_shared_iso ? dependency.registry.outputs.talos_version : local.versions.talos_version)
  kubernetes_version = coalesce(local.overrides.kubernetes_version, local.uses_shared_iso ? dependency.registry.outputs.kubernetes_version : local.versions.kubernetes_version)

  artifact_overrides = local.given
  # Use the version that was built, which may differ from the current versions.hcl.
  shared_talos_version = local.uses_shared_iso ? dependency.registry.outputs.talos_version : null
}
