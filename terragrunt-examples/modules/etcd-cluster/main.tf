terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

module "no_mocks" {
  source = "../no-mocks"
  values = [var.issuer.name]
}

resource "etcd_cluster" "this" {
  name                      = var.name
  version                   = var.etcd_version
  issuer                    = var.issuer
  issuer_password           = var.issuer_password
  nodes                     = local.nodes
  client_port               = var.client_port
  peer_port                 = var.peer_port
  metrics_port              = var.metrics_port
  metrics_address           = var.metrics_address
  http_gateway              = var.http_gateway
  password_only_clients     = var.password_only_clients
  certificate_revocation    = var.certificate_revocation
  verify_client_name        = var.verify_client_name
  certificate_dir           = var.certificate_dir
  config_dir                = var.config_dir
  bin_dir                   = var.bin_dir
  certificate_domain        = var.certificate_domain
  client_admission          = var.client_admission
  defragmentation_hour      = var.defragmentation_hour
  data_dir                  = var.data_dir
  wal_dir                   = var.wal_dir
  server_sans               = var.server_sans
  take_over                 = var.take_over
  converge                  = var.converge
  retire                    = var.retire
  take_over_credentials     = var.take_over_credentials
  accept_losses             = var.accept_losses
  join_endpoints            = var.join_endpoints
  clients_moved             = var.clients_moved
  plaintext_client_port     = var.plaintext_client_port
  certificate_lifetime      = var.certificate_lifetime
  renewal_timers            = var.renewal_timers
  renew_trigger             = var.renew_trigger
  restart_trigger           = var.restart_trigger
  trusted_roots             = var.trusted_roots
  admin_user                = var.admin_user == null && var.rbac != null ? "root" : var.admin_user
  user                      = var.user
  release_sha256            = var.release_sha256
  heartbeat_interval_ms     = var.heartbeat_interval_ms
  election_timeout_ms       = var.election_timeout_ms
  snapshot_count            = var.snapshot_count
  quota_backend_bytes       = var.quota_backend_bytes
  auto_compaction_mode      = var.auto_compaction_mode
  auto_compaction_retention = var.auto_compaction_retention
  extra_options             = var.extra_options
  deletion_protection       = local.deletion_protection
  delete_data               = var.delete_data
  forget_unreachable        = var.forget_unreachable
  read_only_user            = var.read_only_user

  dynamic "restore" {
    for_each = var.restore[*]
    content {
      from                      = restore.value.from
      to_time                   = try(restore.value.to_time, null)
      to_revision               = try(restore.value.to_revision, null)
      trigger                   = try(restore.value.trigger, null)
      gone_nodes                = try(restore.value.gone_nodes, null)
      cluster                   = try(restore.value.cluster, null)
      kms_region                = try(restore.value.kms_region, null)
      kms_endpoint              = try(restore.value.kms_endpoint, null)
      stream_through_controller = try(restore.value.stream_through_controller, null)
      identity                  = var.restore_identity
      passphrase                = var.restore_passphrase

      dynamic "s3" {
        for_each = try(restore.value.s3[*], [])
        content {
          bucket            = s3.value.bucket
          prefix            = try(s3.value.prefix, null)
          region            = try(s3.value.region, null)
          endpoint          = try(s3.value.endpoint, null)
          path_style        = try(s3.value.path_style, null)
          ca_certificate    = try(s3.value.ca_certificate, null)
          access_key_id     = try(s3.value.access_key_id, null)
          secret_access_key = lookup(var.restore_secrets, "s3.secret_access_key", null)
        }
      }

      dynamic "kms_credentials" {
        for_each = try(restore.value.kms_credentials[*], [])
        content {
          access_key_id     = try(kms_credentials.value.access_key_id, null)
          secret_access_key = lookup(var.restore_secrets, "kms_credentials.secret_access_key", null)
        }
      }
    }
  }

  dynamic "final_snapshot" {
    for_each = var.final_snapshot[*]
    content {
      recipients   = try(final_snapshot.value.recipients, null)
      kms_key_id   = try(coalesce(final_snapshot.value.kms_key_id), can(final_snapshot.value.recipients[0]) ? null : one(etcd_backup_key.this[*].arn))
      kms_region   = try(final_snapshot.value.kms_region, null)
      kms_endpoint = try(final_snapshot.value.kms_endpoint, null)
      compression  = try(coalesce(final_snapshot.value.compression), "zstd")
      directory    = try(final_snapshot.value.directory, null)

      dynamic "s3" {
        for_each = try(final_snapshot.value.s3[*], [])
        content {
          bucket                 = s3.value.bucket
          prefix                 = try(s3.value.prefix, null)
          region                 = try(s3.value.region, null)
          endpoint               = try(s3.value.endpoint, null)
          path_style             = try(s3.value.path_style, null)
          ca_certificate         = try(s3.value.ca_certificate, null)
          server_side_encryption = try(s3.value.server_side_encryption, null)
          sse_kms_key_id         = try(s3.value.sse_kms_key_id, null)
        }
      }
    }
  }

  dynamic "timeouts" {
    for_each = length(var.timeouts) > 0 ? [var.timeouts] : []
    content {
      create = lookup(timeouts.value, "create", null)
      read   = lookup(timeouts.value, "read", null)
      update = lookup(timeouts.value, "update", null)
      delete = lookup(timeouts.value, "delete", null)
    }
  }

  # An incomplete creation fails the apply. A degraded cluster does not, because a member or host may be down for a long time
  # and must not block other units. The status output reports it.
  lifecycle {
    postcondition {
      condition     = !startswith(self.status, "incomplete")
      error_message = "etcd cluster ${self.name}: ${self.status}"
    }
  }

  depends_on = [module.no_mocks]
}
