variable "backup_key" {
  description = "Arguments of etcd_backup_key. The key encrypts backup, snapshot and final_snapshot, unless another encryption is set there. If null, no KMS key is created."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ backup_key = var.backup_key }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ backup_key = var.backup_key }, local.blocks))
  }
}

resource "etcd_backup_key" "this" {
  count = local.backup_key == null ? 0 : 1

  alias               = local.backup_key.alias
  encrypters          = try(local.backup_key.encrypters, null)
  decrypters          = local.backup_key.decrypters
  region              = try(local.backup_key.region, null)
  endpoint            = try(local.backup_key.endpoint, null)
  rotation_days       = try(local.backup_key.rotation_days, null)
  deletion_days       = try(local.backup_key.deletion_days, null)
  tags                = try(local.backup_key.tags, null)
  deletion_protection = coalesce(try(local.backup_key.deletion_protection, null), local.deletion_protection)
}
