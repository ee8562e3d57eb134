include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "etcd" {
  path = find_in_parent_folders("common/units/etcd.hcl")
}

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals

  # The backup is read with the controller's AWS credentials, and only if no node has the keys.
  restore_s3 = try({ for name, value in local.etcd.ca_backup.s3 : name => value if !contains(["access_key_id", "server_side_encryption", "sse_kms_key_id"], name) }, null)
  is_lost    = get_env("ETCD_RESTORE_LOST", "false") == "true" && local.restore_s3 != null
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
  restore        = local.is_lost ? { from = "latest", s3 = local.restore_s3 } : null
})
