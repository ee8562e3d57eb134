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

  errors = local.etcd.ca_kms_key == "" ? [] : compact([
    length(local.etcd.ca_recipients) > 0 ? "Backups have one kind of encryption. Unset ETCD_CA_BACKUP_RECIPIENTS or ETCD_CA_BACKUP_KMS_KEY_ID." : "",
    local.etcd.ca_kms_key == local.etcd.kms_key ? "Whoever can restore a cluster could decrypt the CA's keys. Set ETCD_CA_BACKUP_KMS_KEY_ID and ETCD_BACKUP_KMS_KEY_ID to different keys." : "",
    local.etcd.has_bucket ? "" : "ETCD_CA_BACKUP_KMS_KEY_ID requires ETCD_BACKUP_BUCKET.",
  ])
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "etcd-ca")

  before_hook "errors" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", join(" ", local.errors)]
    if       = length(local.errors) > 0
  }
}

inputs = merge(local.etcd.deletion, {
  name           = "main"
  nodes          = local.etcd.ca_nodes
  active_node    = local.etcd.ca_active_node
  standbys_renew = true
  backup         = local.etcd.ca_backup
  restore        = local.is_lost ? merge(local.etcd.restore_kms, { from = "latest", s3 = local.restore_s3 }) : null
})
