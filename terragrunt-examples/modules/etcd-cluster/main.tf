terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

module "no_mocks" {
  source = "../no-mocks"
  values = [var.issuer.name]
}

resource "etcd_cluster" "this" {
  name                      = local.cluster.name
  version                   = local.cluster.etcd_version
  issuer                    = var.issuer
  issuer_password           = var.issuer_password
  nodes                     = local.cluster.nodes
  client_port               = local.cluster.client_port
  peer_port                 = local.cluster.peer_port
  metrics_port              = local.cluster.metrics_port
  client_address            = local.cluster.client_address
  metrics_address           = local.cluster.metrics_address
  http_gateway              = local.cluster.http_gateway
  certificate_revocation    = local.cluster.certificate_revocation
  certificate_dir           = local.cluster.certificate_dir
  config_dir                = local.cluster.config_dir
  bin_dir                   = local.cluster.bin_dir
  certificate_domain        = local.cluster.certificate_domain
  client_admission          = local.cluster.client_admission
  defragmentation_hour      = local.cluster.defragmentation_hour
  data_dir                  = local.cluster.data_dir
  wal_dir                   = local.cluster.wal_dir
  server_sans               = local.cluster.server_sans
  take_over                 = local.cluster.take_over
  converge                  = local.cluster.converge
  retire                    = local.cluster.retire
  take_over_credentials     = local.cluster.take_over_credentials
  accept_losses             = local.cluster.accept_losses
  join_endpoints            = local.cluster.join_endpoints
  clients_moved             = local.cluster.clients_moved
  plaintext_client_port     = local.cluster.plaintext_client_port
  certificate_lifetime      = local.cluster.certificate_lifetime
  renewal_timers            = local.cluster.renewal_timers
  renew_trigger             = local.cluster.renew_trigger
  restart_trigger           = local.cluster.restart_trigger
  trusted_roots             = local.cluster.trusted_roots
  admin_user                = local.cluster.admin_user == null && local.cluster.rbac != null ? "root" : local.cluster.admin_user
  user                      = local.cluster.user
  release_sha256            = local.cluster.release_sha256
  heartbeat_interval_ms     = local.cluster.heartbeat_interval_ms
  election_timeout_ms       = local.cluster.election_timeout_ms
  snapshot_count            = local.cluster.snapshot_count
  quota_backend_bytes       = local.cluster.quota_backend_bytes
  auto_compaction_mode      = local.cluster.auto_compaction_mode
  auto_compaction_retention = local.cluster.auto_compaction_retention
  extra_options             = local.cluster.extra_options
  deletion_protection       = local.deletion_protection
  delete_data               = local.cluster.delete_data
  forget_unreachable        = local.cluster.forget_unreachable
  read_only_user            = local.cluster.read_only_user

  dynamic "restore" {
    for_each = local.cluster.restore[*]
    content {
      from                      = restore.value.from
      to_time                   = try(restore.value.to_time, null)
      to_revision               = try(restore.value.to_revision, null)
      trigger                   = try(restore.value.trigger, null)
      gone_nodes                = try(restore.value.gone_nodes, null)
      confirm_recovery          = try(restore.value.confirm_recovery, null)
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
    for_each = local.cluster.final_snapshot[*]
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
    for_each = length(local.cluster.timeouts) > 0 ? [local.cluster.timeouts] : []
    content {
      create = lookup(timeouts.value, "create", null)
      read   = lookup(timeouts.value, "read", null)
      update = lookup(timeouts.value, "update", null)
      delete = lookup(timeouts.value, "delete", null)
    }
  }

  depends_on = [module.no_mocks]
}
