include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "etcd" {
  path = find_in_parent_folders("common/units/etcd.hcl")
}

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  unit = basename(get_terragrunt_dir())

  # Unlike common/etcd.hcl, this read fails if ca.hcl is invalid.
  file     = read_terragrunt_config("${get_terragrunt_dir()}/ca.hcl")
  settings = local.etcd.cas[local.unit]

  # A CA's own encryption replaces the shared one.
  encryption = ["recipients", "passphrase", "kms_key_id"]
  own_key    = anytrue([for name in local.encryption : can(local.settings.backup[name])])
  inherited  = try({ for name, value in local.etcd.ca_backup : name => value if !local.own_key || !contains(concat(local.encryption, can(local.settings.backup.kms_key_id) ? [] : ["kms_endpoint", "kms_credentials"]), name) }, null)

  # An s3 block without a bucket, such as one with only an access key, is merged into the shared one. With a bucket, it replaces it.
  merged_s3 = try({ for s3 in [local.settings.backup.s3] : "s3" => merge(local.inherited.s3, s3) if can(keys(s3)) && !can(s3.bucket) }, {})

  # The provider requires a secrets_version with secrets, and rejects one without.
  has_access_key = try(anytrue([for block in local.settings.backup : try(block.access_key_id != null, false)]), false)
  own_version    = local.has_access_key ? { secrets_version = local.etcd.secrets_version } : {}

  backup = try(local.settings.backup == null ? null : merge(local.inherited, local.own_version, local.settings.backup, local.merged_s3), local.settings.backup, local.etcd.ca_backup)

  # The name selects the CA's folder of backups and its files on the members' hosts.
  namesakes = [for unit, ca in local.etcd.cas : "etcd/${unit}" if ca.name == local.settings.name && unit != local.unit]

  # The backup is read with the controller's AWS credentials, and only if no node has the keys.
  restore_s3 = try({ for name, value in local.backup.s3 : name => value if !contains(["access_key_id", "server_side_encryption", "sse_kms_key_id"], name) }, null)
  is_lost    = read_terragrunt_config("${local.live}/common/switches.hcl").locals.is_on.ETCD_RESTORE_LOST && local.restore_s3 != null

  kms_errors = local.etcd.ca_kms_key == "" ? [] : [
    length(local.etcd.ca_recipients) > 0 ? "Backups have one kind of encryption. Unset ETCD_CA_BACKUP_RECIPIENTS or ETCD_CA_BACKUP_KMS_KEY_ID." : "",
    local.etcd.has_bucket ? "" : "ETCD_CA_BACKUP_KMS_KEY_ID requires ETCD_BACKUP_BUCKET.",
  ]
  errors = compact(concat(local.kms_errors, [
    try(local.backup.kms_key_id == local.etcd.kms_key, false) ? "Whoever can restore a cluster could decrypt the CA's keys. Set ETCD_CA_BACKUP_KMS_KEY_ID and ETCD_BACKUP_KMS_KEY_ID to different keys." : "",
    local.unit != "ca" && length(local.namesakes) > 0 ? "The CA of ${join(" and ", local.namesakes)} is also named ${local.settings.name}. Rename etcd/${local.unit}, or set another name in its ca.hcl." : "",
    can(keys(local.file.inputs)) ? "etcd/${local.unit}/ca.hcl has inputs, which would be ignored. Move them into its locals block." : "",
  ]))
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "etcd-ca")

  before_hook "errors" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", join(" ", local.errors)]
    if       = length(local.errors) > 0
  }
}

inputs = merge(
  local.etcd.deletion,
  {
    standbys_renew = true
    read_only_user = lookup(local.etcd, "read_only_user", null)
    restore        = local.is_lost ? merge(local.etcd.restore_kms, { from = "latest", s3 = local.restore_s3 }) : null
  },
  local.settings,
  { backup = local.backup },
)
