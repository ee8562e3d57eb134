# VNets: vnet100, and one per cluster. The pinned Proxmox provider cannot create them, so run the commands in the `commands`
# output once, manually.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  live     = dirname(find_in_parent_folders("root.hcl"))
  proxmox  = read_terragrunt_config("${local.live}/common/proxmox.hcl").locals
  clusters = read_terragrunt_config("${local.live}/common/clusters.hcl").locals
}

terraform {
  source = "${local.live}/../modules//proxmox-sdn"

  before_hook "refusal" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", local.clusters.refusal]
    if       = local.clusters.refusal != ""
  }
}

inputs = {
  cluster_ids = local.clusters.ids
  controller  = local.proxmox.evpn_controller
  mtu         = 8930
}
