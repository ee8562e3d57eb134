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

  required = ["cluster_id", "cluster_name", "controlplanes", "workers", "proxmox_nodes", "storage_default", "network", "talos_image_file_ids"]
  missing  = [for name in local.required : name if local.variables[name] == null]
  variables = {
    artifact_overrides   = var.artifact_overrides
    cluster_id           = var.cluster_id
    cluster_name         = var.cluster_name
    controlplanes        = var.controlplanes
    gua_prefix           = var.gua_prefix
    kubernetes_version   = var.kubernetes_version
    network              = var.network
    node_overrides       = var.node_overrides
    proxmox_nodes        = var.proxmox_nodes
    security_group       = var.security_group
    shared_talos_version = var.shared_talos_version
    storage_default      = var.storage_default
    talos_image_file_ids = var.talos_image_file_ids
    talos_version        = var.talos_version
    workers              = var.workers
  }
}
