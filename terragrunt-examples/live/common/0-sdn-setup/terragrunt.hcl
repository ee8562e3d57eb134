# The EVPN zone and its VNets: vnet100, and one per cluster.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  live     = dirname(find_in_parent_folders("root.hcl"))
  proxmox  = read_terragrunt_config("${local.live}/common/proxmox.hcl").locals
  clusters = read_terragrunt_config("${local.live}/common/cluster-index.hcl").locals
}

exclude {
  if      = local.proxmox.evpn_controller == null
  actions = ["all"]
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "proxmox-vnets")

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

  before_hook "vnets" {
    commands = ["plan", "apply"]
    execute = concat(
      ["sh", "${local.live}/common/units/keep-clusters.sh", "proxmox_sdn_vnet.cluster", "VNet"],
      [for id in local.clusters.ids : tostring(id)],
    )
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = local.proxmox.provider
}

inputs = {
  cluster_ids = local.clusters.ids
  controller  = local.proxmox.evpn_controller
  mtu         = 8930
}
