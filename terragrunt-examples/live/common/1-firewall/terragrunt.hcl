# Security groups of the clusters, and the firewall of the Proxmox cluster.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  live     = dirname(find_in_parent_folders("root.hcl"))
  proxmox  = read_terragrunt_config("${local.live}/common/proxmox.hcl").locals
  clusters = read_terragrunt_config("${local.live}/common/cluster-index.hcl").locals

  default_networks = local.proxmox.firewall_enabled ? local.proxmox.admin_networks : []
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "proxmox-firewall")

  before_hook "refusal" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", local.clusters.refusal]
    if       = local.clusters.refusal != ""
  }

  before_hook "protected" {
    commands = ["plan", "apply", "destroy"]
    execute  = local.clusters.protect
    if       = local.clusters.refuses_destroy
  }

  before_hook "rules" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "${local.live}/common/units/keep-clusters.sh", "proxmox_virtual_environment_cluster_firewall_security_group.cluster", "firewall rules"],
      [for id in local.clusters.ids : tostring(id)],
    )
  }
}

dependencies {
  paths = ["../0-sdn-setup"]
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.proxmox.provider
}

inputs = {
  cluster_ids    = local.clusters.ids
  admin_networks = local.proxmox.admin_networks
  node_networks  = try(coalesce(local.proxmox.node_networks, local.default_networks), [])
  enabled        = local.proxmox.firewall_enabled

  # A proxmox.hcl without these settings keeps its rules.
  management_networks = try(coalesce(local.proxmox.management_networks, local.default_networks), null)
  bgp_networks        = try(local.proxmox.bgp_networks, [])
}
