variable "backup" {
  description = "Arguments and blocks of etcd_backup_schedule. compression defaults to zstd. If null, no backups are scheduled."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ backup = var.backup }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ backup = var.backup }, local.blocks))
  }
}

variable "secret_access_keys" {
  description = "Secret access keys by their access key ID, for the blocks of backup whose secret is not in backup_secrets. Unused ones are ignored."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "backup_secrets" {
  description = "The write-only arguments of backup by path, such as \"s3.secret_access_key\". Set backup.secrets_version with them."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.backup_secrets), local.secrets.backup)) == 0
    error_message = "backup_secrets supports only these keys: ${join(", ", local.secrets.backup)}."
  }
  validation {
    condition = alltrue([
      for path in keys(var.backup_secrets) : try(
        startswith(path, "rehearsal.kms_credentials.") ? local.backup.rehearsal.kms_credentials != null : local.backup[split(".", path)[0]] != null,
        false,
      )
    ])
    error_message = "backup_secrets has a secret for a block that backup lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}

variable "backup_schedule" {
  description = "Backup schedule of this cluster. Overrides backup.schedule."
  type        = string
  default     = null
}

resource "etcd_backup_schedule" "this" {
  count = local.backup == null ? 0 : 1

  cluster             = etcd_cluster.this.cluster
  name                = try(coalesce(local.backup.name), local.cluster.name)
  nodes               = [local.cluster.nodes, try(local.backup.nodes, null)][try(local.backup.nodes == null, true) ? 0 : 1]
  enabled             = try(local.backup.enabled, null)
  schedule            = try(coalesce(local.backup_schedule, try(local.backup.schedule, null)), null)
  recipients          = try(local.backup.recipients, null)
  kms_key_id          = try(coalesce(local.backup.kms_key_id), can(local.backup.recipients[0]) || can(keys(local.backup.passphrase)) ? null : one(etcd_backup_key.this[*].arn))
  kms_region          = try(local.backup.kms_region, null)
  kms_endpoint        = try(local.backup.kms_endpoint, null)
  compression         = try(coalesce(local.backup.compression), "zstd")
  directory           = try(local.backup.directory, null)
  secrets_version     = try(local.backup.secrets_version, null)
  deletion_protection = coalesce(try(local.backup.deletion_protection, null), local.deletion_protection)
  delete_data         = try(local.backup.delete_data, null)
  forget_unreachable  = try(coalesce(try(local.backup.forget_unreachable, null), local.cluster.forget_unreachable), null)
  read_only_user      = try(local.backup.read_only_user, local.cluster.read_only_user)

  dynamic "s3" {
    for_each = try(local.backup.s3[*], [])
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
      secret_access_key      = lookup(var.backup_secrets, "s3.secret_access_key", try(var.secret_access_keys[s3.value.access_key_id], null))
    }
  }

  dynamic "kms_credentials" {
    for_each = try(local.backup.kms_credentials[*], [])
    content {
      access_key_id     = try(kms_credentials.value.access_key_id, null)
      secret_access_key = lookup(var.backup_secrets, "kms_credentials.secret_access_key", try(var.secret_access_keys[kms_credentials.value.access_key_id], null))
    }
  }

  dynamic "passphrase" {
    for_each = try(local.backup.passphrase[*], [])
    content {
      value = lookup(var.backup_secrets, "passphrase.value", null)
    }
  }

  dynamic "retention" {
    for_each = try(local.backup.retention[*], [])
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
      secret_access_key = lookup(var.backup_secrets, "retention.secret_access_key", try(var.secret_access_keys[retention.value.access_key_id], null))
    }
  }

  dynamic "rehearsal" {
    for_each = try(local.backup.rehearsal[*], [])
    content {
      node              = rehearsal.value.node
      schedule          = try(rehearsal.value.schedule, null)
      access_key_id     = try(rehearsal.value.access_key_id, null)
      identity          = lookup(var.backup_secrets, "rehearsal.identity", null)
      secret_access_key = lookup(var.backup_secrets, "rehearsal.secret_access_key", try(var.secret_access_keys[rehearsal.value.access_key_id], null))

      dynamic "kms_credentials" {
        for_each = try(rehearsal.value.kms_credentials[*], [])
        content {
          access_key_id     = try(kms_credentials.value.access_key_id, null)
          secret_access_key = lookup(var.backup_secrets, "rehearsal.kms_credentials.secret_access_key", try(var.secret_access_keys[kms_credentials.value.access_key_id], null))
        }
      }
    }
  }

  dynamic "point_in_time_recovery" {
    for_each = try(local.backup.point_in_time_recovery[*], [])
    content {
      interval = try(point_in_time_recovery.value.interval, null)
      days     = try(point_in_time_recovery.value.days, null)
    }
  }

  dynamic "ping" {
    for_each = try(local.backup.ping[*], [])
    content {
      success_url   = lookup(var.backup_secrets, "ping.success_url", null)
      failure_url   = lookup(var.backup_secrets, "ping.failure_url", null)
      rehearsal_url = lookup(var.backup_secrets, "ping.rehearsal_url", null)
    }
  }

  dynamic "proxy" {
    for_each = try(local.backup.proxy[*], [])
    content {
      url      = lookup(var.backup_secrets, "proxy.url", null)
      no_proxy = lookup(var.backup_secrets, "proxy.no_proxy", null)
    }
  }

  dynamic "timeouts" {
    for_each = try(local.backup.timeouts[*], [])
    content {
      create = try(timeouts.value.create, null)
      read   = try(timeouts.value.read, null)
      update = try(timeouts.value.update, null)
      delete = try(timeouts.value.delete, null)
    }
  }

  # The first backup then contains the users and roles.
  depends_on = [etcd_rbac.this]
}
