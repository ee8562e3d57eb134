terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

resource "etcd_step_ca" "this" {
  name                = var.name
  nodes               = local.nodes
  active_node         = var.active_node
  standbys_renew      = var.standbys_renew
  certificate_domain  = var.certificate_domain
  may_issue           = var.may_issue
  port                = var.port
  instance            = var.instance
  provisioner_name    = var.provisioner_name
  min_lifetime        = var.min_lifetime
  default_lifetime    = var.default_lifetime
  max_lifetime        = var.max_lifetime
  deletion_protection = local.deletion_protection
  delete_data         = var.delete_data
  forget_unreachable  = var.forget_unreachable
  read_only_user      = var.read_only_user

  parent_root             = var.parent_root
  signed_chain            = var.signed_chain
  import_certificate      = var.import_certificate
  import_key              = var.import_key
  import_certificate_file = var.import_certificate_file
  import_key_file         = var.import_key_file
  take_over_unit          = var.take_over_unit

  dynamic "restore" {
    for_each = var.restore[*]
    content {
      from             = restore.value.from
      root_fingerprint = try(restore.value.root_fingerprint, null)
      kms_endpoint     = try(restore.value.kms_endpoint, null)
      kms_region       = try(restore.value.kms_region, null)
      identity         = var.restore_identity
      passphrase       = var.restore_passphrase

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

  dynamic "timeouts" {
    for_each = length(var.timeouts) > 0 ? [var.timeouts] : []
    content {
      create = lookup(timeouts.value, "create", null)
      read   = lookup(timeouts.value, "read", null)
      update = lookup(timeouts.value, "update", null)
      delete = lookup(timeouts.value, "delete", null)
    }
  }
}
