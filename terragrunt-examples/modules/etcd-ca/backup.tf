variable "backup" {
  description = "Arguments and blocks of etcd_backup_schedule, to back up the CA's keys. name defaults to ca-NAME, and compression to zstd. If null, no backups are scheduled."
  type        = any
  default     = null
  validation {
    condition     = try(length(setsubtract(keys(var.backup), local.keys["backup"])) == 0, var.backup == null)
    error_message = "backup must be an object with only these keys: ${join(", ", local.keys["backup"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup), local.keys["backup"]))}.", "")}"
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.s3), local.keys["backup.s3"])) == 0, try(var.backup.s3, null) == null)
    error_message = "backup.s3 must be an object with only these keys: ${join(", ", local.keys["backup.s3"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.s3), local.keys["backup.s3"]))}.", "")} Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.kms_credentials), local.keys["backup.kms_credentials"])) == 0, try(var.backup.kms_credentials, null) == null)
    error_message = "backup.kms_credentials must be an object with only these keys: ${join(", ", local.keys["backup.kms_credentials"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.kms_credentials), local.keys["backup.kms_credentials"]))}.", "")} Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.passphrase), local.keys["backup.passphrase"])) == 0, try(var.backup.passphrase, null) == null)
    error_message = "backup.passphrase must be an empty object. Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.retention), local.keys["backup.retention"])) == 0, try(var.backup.retention, null) == null)
    error_message = "backup.retention must be an object with only these keys: ${join(", ", local.keys["backup.retention"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.retention), local.keys["backup.retention"]))}.", "")} Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.rehearsal), local.keys["backup.rehearsal"])) == 0, try(var.backup.rehearsal, null) == null)
    error_message = "backup.rehearsal must be an object with only these keys: ${join(", ", local.keys["backup.rehearsal"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.rehearsal), local.keys["backup.rehearsal"]))}.", "")} Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.rehearsal.kms_credentials), local.keys["backup.rehearsal.kms_credentials"])) == 0, try(var.backup.rehearsal.kms_credentials, null) == null)
    error_message = "backup.rehearsal.kms_credentials must be an object with only these keys: ${join(", ", local.keys["backup.rehearsal.kms_credentials"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.rehearsal.kms_credentials), local.keys["backup.rehearsal.kms_credentials"]))}.", "")} Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.point_in_time_recovery), local.keys["backup.point_in_time_recovery"])) == 0, try(var.backup.point_in_time_recovery, null) == null)
    error_message = "backup.point_in_time_recovery must be an object with only these keys: ${join(", ", local.keys["backup.point_in_time_recovery"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.point_in_time_recovery), local.keys["backup.point_in_time_recovery"]))}.", "")}"
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.ping), local.keys["backup.ping"])) == 0, try(var.backup.ping, null) == null)
    error_message = "backup.ping must be an empty object. Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.proxy), local.keys["backup.proxy"])) == 0, try(var.backup.proxy, null) == null)
    error_message = "backup.proxy must be an empty object. Set its secrets in backup_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.backup.timeouts), local.keys["backup.timeouts"])) == 0, try(var.backup.timeouts, null) == null)
    error_message = "backup.timeouts must be an object with only these keys: ${join(", ", local.keys["backup.timeouts"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.backup.timeouts), local.keys["backup.timeouts"]))}.", "")}"
  }
}

variable "backup_secrets" {
  description = "The write-only arguments of backup by path, such as \"s3.secret_access_key\". Set backup.secrets_version with them."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.backup_secrets), local.keys["backup_secrets"])) == 0
    error_message = "backup_secrets supports only these keys: ${join(", ", local.keys["backup_secrets"])}."
  }
  validation {
    condition = alltrue([
      for path in keys(var.backup_secrets) : try(
        startswith(path, "rehearsal.kms_credentials.") ? var.backup.rehearsal.kms_credentials != null : var.backup[split(".", path)[0]] != null,
        false,
      )
    ])
    error_message = "backup_secrets has a secret for a block that backup lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}

resource "etcd_backup_schedule" "this" {
  count = var.backup == null ? 0 : 1

  issuer              = etcd_step_ca.this.issuer
  name                = try(coalesce(var.backup.name), "ca-${var.name}")
  nodes               = try(var.backup.nodes, null)
  enabled             = try(var.backup.enabled, null)
  schedule            = try(var.backup.schedule, null)
  recipients          = try(var.backup.recipients, null)
  kms_key_id          = try(coalesce(var.backup.kms_key_id), can(var.backup.recipients[0]) || can(keys(var.backup.passphrase)) ? null : one(etcd_backup_key.this[*].arn))
  kms_region          = try(var.backup.kms_region, null)
  kms_endpoint        = try(var.backup.kms_endpoint, null)
  compression         = try(coalesce(var.backup.compression), "zstd")
  directory           = try(var.backup.directory, null)
  secrets_version     = try(var.backup.secrets_version, null)
  deletion_protection = coalesce(try(var.backup.deletion_protection, null), local.deletion_protection)
  delete_data         = try(var.backup.delete_data, null)
  forget_unreachable  = try(coalesce(try(var.backup.forget_unreachable, null), var.forget_unreachable), null)
  read_only_user      = try(var.backup.read_only_user, var.read_only_user)

  dynamic "s3" {
    for_each = try(var.backup.s3[*], [])
    content {
      bucket                 = s3.value.bucket
      prefix                 = try(s3.value.prefix, null)
      region                 = try(s3.value.region, null)
      endpoint               = try(s3.value.endpoint, null)
      path_style             = try(s3.value.path_style, null)
      ca_certificate         = try(s3.value.ca_certificate, null)
      server_side_encryption = try(s3.value.server_side_encryption, null)
      sse_kms_key_id         = try(s3.value.sse_kms_key_id, null)
      access_key_id          = try(s3.value.access_key_id, null)
      secret_access_key      = lookup(var.backup_secrets, "s3.secret_access_key", null)
    }
  }

  dynamic "kms_credentials" {
    for_each = try(var.backup.kms_credentials[*], [])
    content {
      access_key_id     = try(kms_credentials.value.access_key_id, null)
      secret_access_key = lookup(var.backup_secrets, "kms_credentials.secret_access_key", null)
    }
  }

  dynamic "passphrase" {
    for_each = try(var.backup.passphrase[*], [])
    content {
      value = lookup(var.backup_secrets, "passphrase.value", null)
    }
  }

  dynamic "retention" {
    for_each = try(var.backup.retention[*], [])
    content {
      node              = try(retention.value.node, null)
      days              = try(retention.value.days, null)
      keep_last         = try(retention.value.keep_last, null)
      hourly            = try(retention.value.hourly, null)
      daily             = try(retention.value.daily, null)
      weekly            = try(retention.value.weekly, null)
      monthly           = try(retention.value.monthly, null)
      delete_versions   = try(retention.value.delete_versions, null)
      access_key_id     = try(retention.value.access_key_id, null)
      secret_access_key = lookup(var.backup_secrets, "retention.secret_access_key", null)
    }
  }

  dynamic "rehearsal" {
    for_each = try(var.backup.rehearsal[*], [])
    content {
      node              = rehearsal.value.node
      schedule          = try(rehearsal.value.schedule, null)
      access_key_id     = try(rehearsal.value.access_key_id, null)
      identity          = lookup(var.backup_secrets, "rehearsal.identity", null)
      secret_access_key = lookup(var.backup_secrets, "rehearsal.secret_access_key", null)

      dynamic "kms_credentials" {
        for_each = try(rehearsal.value.kms_credentials[*], [])
        content {
          access_key_id     = try(kms_credentials.value.access_key_id, null)
          secret_access_key = lookup(var.backup_secrets, "rehearsal.kms_credentials.secret_access_key", null)
        }
      }
    }
  }

  dynamic "point_in_time_recovery" {
    for_each = try(var.backup.point_in_time_recovery[*], [])
    content {
      interval = try(point_in_time_recovery.value.interval, null)
      days     = try(point_in_time_recovery.value.days, null)
    }
  }

  dynamic "ping" {
    for_each = try(var.backup.ping[*], [])
    content {
      success_url   = lookup(var.backup_secrets, "ping.success_url", null)
      failure_url   = lookup(var.backup_secrets, "ping.failure_url", null)
      rehearsal_url = lookup(var.backup_secrets, "ping.rehearsal_url", null)
    }
  }

  dynamic "proxy" {
    for_each = try(var.backup.proxy[*], [])
    content {
      url      = lookup(var.backup_secrets, "proxy.url", null)
      no_proxy = lookup(var.backup_secrets, "proxy.no_proxy", null)
    }
  }

  dynamic "timeouts" {
    for_each = try(var.backup.timeouts[*], [])
    content {
      create = try(timeouts.value.create, null)
      read   = try(timeouts.value.read, null)
      update = try(timeouts.value.update, null)
      delete = try(timeouts.value.delete, null)
    }
  }
}
