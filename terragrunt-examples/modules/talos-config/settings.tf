variable "settings" {
  description = "The shared and the cluster's own [settings](../settings), whole. They supply each variable that is left at its default."
  type        = any
  default     = null
  validation {
    condition     = var.settings != null || length(local.missing) == 0
    error_message = "Without settings, these variables are required: ${join(", ", local.missing)}."
  }
}

variable "artifacts" {
  description = "With settings, the [shared artifacts](../settings) that the cluster uses unless it overrides them."
  type        = any
  default     = null
}

module "settings" {
  source    = "../settings/talos"
  count     = var.settings == null ? 0 : 1
  settings  = var.settings
  artifacts = var.artifacts
}

locals {
  settings = merge(one(module.settings[*].variables), {})
  cluster = merge(local.variables, {
    for name in setintersection(keys(local.settings), keys(local.variables)) : name => local.settings[name]
    if contains(["null", "{}"], jsonencode(local.variables[name]))
  })
  network = local.cluster.network

  # These are separate, so that a caller can derive them from the module's outputs without a cycle.
  config_patches       = concat(lookup(local.settings, "config_patches", []), var.config_patches)
  controlplane_patches = concat(lookup(local.settings, "controlplane_patches", []), var.controlplane_patches)
  worker_patches       = concat(lookup(local.settings, "worker_patches", []), var.worker_patches)
  node_patches         = merge(lookup(local.settings, "node_patches", {}), var.node_patches)

  required = ["cluster_id", "cluster_name", "controlplanes", "workers", "proxmox_nodes", "network", "installer_image", "kubernetes_version"]
  missing  = [for name in local.required : name if local.variables[name] == null]
  variables = {
    artifact_overrides      = var.artifact_overrides
    bgp                     = var.bgp
    boot_talos_version      = var.boot_talos_version
    cluster_id              = var.cluster_id
    cluster_name            = var.cluster_name
    controlplanes           = var.controlplanes
    gua_prefix              = var.gua_prefix
    install_disk            = var.install_disk
    installer_has_frr       = var.installer_has_frr
    installer_image         = var.installer_image
    installer_talos_version = var.installer_talos_version
    kubernetes_version      = var.kubernetes_version
    mesh_interface          = var.mesh_interface
    nameservers             = var.nameservers
    network                 = var.network
    proxmox_nodes           = var.proxmox_nodes
    shared_talos_version    = var.shared_talos_version
    talos_image_id          = var.talos_image_id
    talos_version           = var.talos_version
    workers                 = var.workers
  }
}
