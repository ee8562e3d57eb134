# Security groups of the clusters, and the firewall of the Proxmox cluster.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  index   = read_terragrunt_config("../units/cluster-index.hcl").locals
  talos   = read_terragrunt_config("../units/talos.hcl").locals
  proxmox = local.talos.proxmox

  default_networks = local.proxmox.firewall_enabled ? local.proxmox.admin_networks : []
}

terraform {
  source = format(read_terragrunt_config("../units/source.hcl").locals.pattern, "proxmox-firewall")

  before_hook "protect" {
    commands = ["plan", "apply", "destroy"]
    execute  = ["sh", "../settings/scripts/protect.sh"]
    if       = local.talos.refuses_destroy
  }

  before_hook "rules" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "../settings/scripts/keep-clusters.sh", "proxmox_virtual_environment_cluster_firewall_security_group.cluster", "firewall rules"],
      [for id in local.index.ids : tostring(id)],
    )
  }
}

dependencies {
  paths = ["../0-sdn-setup"]
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.talos.provider
}

inputs = {
  settings       = local.index.identities
  cluster_ids    = local.index.ids
  admin_networks = local.proxmox.admin_networks
  node_networks  = try(coalesce(local.proxmox.node_networks, local.default_networks), [])
  enabled        = local.proxmox.firewall_enabled

  # A proxmox.hcl without these settings keeps its rules.
  management_networks = try(coalesce(local.proxmox.management_networks, local.default_networks), null)
  bgp_networks        = try(local.proxmox.bgp_networks, [])
}
