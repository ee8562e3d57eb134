terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

module "settings" {
  source   = "../settings/talos"
  count    = var.settings == null ? 0 : 1
  settings = var.settings
}

locals {
  backup    = try(coalesce(var.backup), module.settings[0].variables.backup, null)
  is_mocked = var.settings == null ? false : startswith(var.talos.ca_certificate, "mock-")

  unsupported = ["cluster", "issuer", "talos", "point_in_time_recovery", "rehearsal", "delete_data"]
  mistakes    = provider::etcd::argument_errors({ backup = local.backup }, { backup = { block = "etcd_backup_schedule", except = local.unsupported } })

  default_retention = { node = try(keys(local.backup.nodes)[0], null), days = 7, daily = 30, weekly = 8, monthly = 12 }
  retention         = [for rules in try(local.backup.retention[*], [{}]) : merge(local.default_retention, rules)]
}

module "no_mocks" {
  source = "../no-mocks"
  values = local.backup != null && local.is_mocked ? [var.talos.ca_certificate] : []
}

resource "etcd_backup_schedule" "this" {
  count = local.backup == null ? 0 : 1

  name               = try(local.backup.name, var.talos.name)
  nodes              = try(local.backup.nodes, null)
  enabled            = try(local.backup.enabled, null)
  schedule           = try(local.backup.schedule, null)
  recipients         = try(local.backup.recipients, null)
  kms_key_id         = try(local.backup.kms_key_id, null)
  kms_region         = try(local.backup.kms_region, null)
  kms_endpoint       = try(local.backup.kms_endpoint, null)
  compression        = try(local.backup.compression, "zstd")
  directory          = try(local.backup.directory, null)
  secrets_version    = try(local.backup.secrets_version, null)
  forget_unreachable = try(local.backup.forget_unreachable, null)
  read_only_user     = try(local.backup.read_only_user, null)

  # Removing a schedule deletes no backup.
  deletion_protection = try(local.backup.deletion_protection, false)

  # uuid() is unknown in a plan, so the provider neither refuses a mock nor plans steps for it.
  talos {
    name           = var.talos.name
    endpoints      = local.is_mocked ? [uuid()] : var.talos.endpoints
    ca_certificate = local.is_mocked ? uuid() : var.talos.ca_certificate
    ca_key         = var.ca_key
  }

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
    for_each = local.retention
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

  dynamic "ping" {
    for_each = try(local.backup.ping[*], [])
    content {
      success_url = lookup(var.backup_secrets, "ping.success_url", null)
      failure_url = lookup(var.backup_secrets, "ping.failure_url", null)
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

  depends_on = [module.no_mocks]

  lifecycle {
    precondition {
      condition     = local.mistakes == ""
      error_message = nonsensitive(local.mistakes)
    }
    precondition {
      condition     = var.settings == null || can(local.backup.s3.bucket)
      error_message = "backup needs s3, where the snapshot before an upgrade is stored, and from which a recovery reads."
    }
    precondition {
      condition     = local.stores_secrets || var.machine_secrets_version == null
      error_message = "backup needs secrets_recipients, because a snapshot restores nothing without the cluster's secrets. Generate a second key pair with age-keygen, and add secrets_recipients = [\"age1...\"] beside backup."
    }
  }
}

output "location" {
  description = "Where the backups are stored."
  value       = one(etcd_backup_schedule.this[*].location)
}
