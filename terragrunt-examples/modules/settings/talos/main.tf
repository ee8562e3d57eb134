# Turns the files of live/clusters into the variables of the Talos modules. Without a unit, it only checks the clusters' identities.

variable "settings" {
  description = "The variable settings of the calling module."
  type        = any
}

variable "artifacts" {
  description = "The variable artifacts of the calling module."
  type        = any
  default     = null
}

locals {
  given = merge({ unit = null, shared = {}, own = {}, clusters = {}, prefixes = {}, destroys = false }, var.settings)

  required = ["cluster_name", "cluster_id", "controlplanes", "workers", "proxmox_nodes", "storage_default", "network"]
  switches = ["bgp", "firewall", "health_checks", "rolling_upgrades"]
  supported = concat(local.required, local.switches, [
    "allow_identity_change", "artifact_overrides", "backup", "config_patches", "controlplane_patches", "drain_timeout", "install_disk",
    "mesh_interface", "nameservers", "node_overrides", "proxmox_hostnames", "secrets_recipients", "worker_patches",
  ])
  network_required = ["bridge_public", "vlan_public", "public_mtu", "use_sdn"]
  network_defaults = { vlan_public = null, public_mtu = null, bridge_mesh = null, vlan_mesh = null, mesh_mtu = null, ipv6 = true }
  node_defaults    = { cores = null, memory_mb = null, disk_gb = null, gpu_passthrough = null, config_patches = null }

  cluster = module.merge.merged
  network = merge(local.network_defaults, { for key, value in try(local.cluster.network, {}) : key => value if value != null })
  nodes   = { for name, node in try(local.cluster.node_overrides, {}) : name => merge(local.node_defaults, node) }

  # A shared artifact counts only if the cluster uses it. Its version is the one that was built, which versions.hcl may have left.
  pinned   = { for key, value in try(local.cluster.artifact_overrides, {}) : key => value if value != null }
  registry = can(local.pinned.iso_file_id) ? null : try(var.artifacts.registry, null)
  images   = can(local.pinned.installer_image) ? null : try(var.artifacts.images, null)
  versions = try(var.artifacts.versions, null)
}

module "merge" {
  source   = "../"
  shared   = { for name, value in local.given.shared : name => value if contains(local.supported, name) }
  own      = local.given.own
  replaced = ["artifact_overrides", "node_overrides", "nodes"]
}

output "variables" {
  description = "Values for the variables of the calling module."
  value = merge(local.cluster, {
    network        = local.network
    node_overrides = local.nodes
    node_patches   = { for name, node in local.nodes : name => node.config_patches if node.config_patches != null }
    gua_prefix     = try(local.given.prefixes[local.cluster.cluster_id], null)
    security_group = try(local.cluster.firewall ? "talos-${local.cluster.cluster_id}" : null, null)

    # In this setting, a doubled $ before a brace is an escape, as it is in Terragrunt's inputs.
    config_patches = [for patch in try(local.cluster.config_patches, []) : replace(patch, format("%s{", "$$"), format("%s{", "$"))]

    artifact_overrides      = local.pinned
    talos_version           = try(merge(local.versions, local.images, local.registry, local.pinned).talos_version, null)
    kubernetes_version      = try(merge(local.versions, local.registry, local.pinned).kubernetes_version, null)
    shared_talos_version    = can(var.artifacts.images) ? try(local.images.talos_version, null) : try(local.registry.talos_version, null)
    boot_talos_version      = try(local.registry.talos_version, regex("v1\\.[0-9]+\\.[0-9]+", local.pinned.iso_file_id), null)
    talos_image_id          = try(local.registry.talos_image_id, null)
    installer_image         = try(local.pinned.installer_image, local.images.installer_image, null)
    installer_talos_version = try(local.images.talos_version, null)
    installer_has_frr       = local.images == null ? null : try(var.artifacts.has_frr, null)
    talos_image_file_ids = {
      for node in try(local.cluster.proxmox_nodes, []) : node => try(local.pinned.iso_file_id, local.registry.talos_image_file_ids[node], null)
    }
  })

  precondition {
    condition     = local.given.destroys || length(local.refusals) == 0
    error_message = join("\n", local.refusals)
  }
}
