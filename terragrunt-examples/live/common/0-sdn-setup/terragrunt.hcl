# The EVPN zone and its VNets: vnet100, and one per cluster.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  index   = read_terragrunt_config("../units/cluster-index.hcl").locals
  talos   = read_terragrunt_config("../units/talos.hcl").locals
  proxmox = local.talos.proxmox
}

exclude {
  if      = local.proxmox.evpn_controller == null
  actions = ["all"]
}

terraform {
  source = format(read_terragrunt_config("../units/source.hcl").locals.pattern, "proxmox-vnets")

  before_hook "protect" {
    commands = ["plan", "apply", "destroy"]
    execute  = ["sh", "../settings/scripts/protect.sh"]
    if       = local.talos.refuses_destroy
  }

  before_hook "vnets" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "../settings/scripts/keep-clusters.sh", "proxmox_sdn_vnet.cluster", "VNet"],
      [for id in local.index.ids : tostring(id)],
    )
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.talos.provider
}

inputs = {
  settings    = local.index.identities
  cluster_ids = local.index.ids
  controller  = local.proxmox.evpn_controller
  mtu         = 8930
}
