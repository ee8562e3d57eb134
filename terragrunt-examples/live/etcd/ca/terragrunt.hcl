include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "etcd" {
  path = find_in_parent_folders("common/units/etcd.hcl")
}

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "etcd-ca")
}

inputs = merge(local.etcd.deletion, {
  name           = "main"
  nodes          = local.etcd.ca_nodes
  active_node    = local.etcd.ca_active_node
  standbys_renew = true
  backup         = local.etcd.ca_backup
})
