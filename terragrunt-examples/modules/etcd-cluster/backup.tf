resource "etcd_backup_schedule" "this" {
  count = var.backup == null ? 0 : 1

  name                = var.name
  cluster             = etcd_cluster.this.cluster
  nodes               = local.nodes
  schedule            = try(coalesce(var.backup_schedule, try(var.backup.schedule, null)), null)
  recipients          = try(var.backup.recipients, null)
  kms_key_id          = try(var.backup.kms_key_id, null)
  kms_region          = try(var.backup.kms_region, null)
  compression         = try(var.backup.compression, "zstd")
  directory           = try(var.backup.directory, null)
  secrets_version     = try(var.backup.passphrase_version, null)
  deletion_protection = local.deletion_protection
  forget_unreachable  = var.forget_unreachable

  dynamic "passphrase" {
    for_each = try(var.backup.passphrase_version, null) == null ? [] : [true]
    content {
      value = var.backup_passphrase
    }
  }

  dynamic "point_in_time_recovery" {
    for_each = try(var.backup.point_in_time_recovery, null) == null ? [] : [var.backup.point_in_time_recovery]
    content {
      interval = try(point_in_time_recovery.value.interval, null)
      days     = try(point_in_time_recovery.value.days, null)
    }
  }

  dynamic "retention" {
    for_each = try(var.backup.retention, null) == null ? [] : [var.backup.retention]
    content {
      node      = try(retention.value.node, null)
      days      = try(retention.value.days, null)
      keep_last = try(retention.value.keep_last, null)
      hourly    = try(retention.value.hourly, null)
      daily     = try(retention.value.daily, null)
      weekly    = try(retention.value.weekly, null)
      monthly   = try(retention.value.monthly, null)

      delete_versions = try(retention.value.delete_versions, null)
    }
  }

  dynamic "s3" {
    for_each = try(var.backup.s3, null) == null ? [] : [var.backup.s3]
    content {
      bucket   = s3.value.bucket
      prefix   = lookup(s3.value, "prefix", null)
      region   = lookup(s3.value, "region", null)
      endpoint = lookup(s3.value, "endpoint", null)

      server_side_encryption = lookup(s3.value, "server_side_encryption", null)
      sse_kms_key_id         = lookup(s3.value, "sse_kms_key_id", null)
    }
  }
}
