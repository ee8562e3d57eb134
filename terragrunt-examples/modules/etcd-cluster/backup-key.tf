variable "backup_key" {
  description = "Arguments of etcd_backup_key. The key encrypts backup, snapshot and final_snapshot, unless another encryption is set there. If null, no KMS key is created."
  type        = any
  default     = null
  validation {
    condition     = try(length(setsubtract(keys(var.backup_key), local.keys["backup_key"])) == 0, var.backup_key == null)
    error_message = "backup_key must be an object with only these keys: ${join(", ", local.keys["backup_key"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup_key), local.keys["backup_key"]))}.", "")}"
  }
}

resource "etcd_backup_key" "this" {
  count = var.backup_key == null ? 0 : 1

  alias               = var.backup_key.alias
  encrypters          = try(var.backup_key.encrypters, null)
  decrypters          = var.backup_key.decrypters
  region              = try(var.backup_key.region, null)
  endpoint            = try(var.backup_key.endpoint, null)
  rotation_days       = try(var.backup_key.rotation_days, null)
  deletion_days       = try(var.backup_key.deletion_days, null)
  tags                = try(var.backup_key.tags, null)
  deletion_protection = coalesce(try(var.backup_key.deletion_protection, null), local.deletion_protection)
}
