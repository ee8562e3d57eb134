terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

resource "etcd_step_ca" "this" {
  name                = local.ca.name
  nodes               = local.ca.nodes
  active_node         = coalesce(local.ca.active_node, "1")
  standbys_renew      = local.ca.standbys_renew
  certificate_domain  = local.ca.certificate_domain
  may_issue           = local.ca.may_issue
  port                = local.ca.port
  instance            = local.ca.instance
  provisioner_name    = local.ca.provisioner_name
  min_lifetime        = local.ca.min_lifetime
  default_lifetime    = local.ca.default_lifetime
  max_lifetime        = local.ca.max_lifetime
  deletion_protection = local.deletion_protection
  delete_data         = local.ca.delete_data
  forget_unreachable  = local.ca.forget_unreachable
  read_only_user      = local.ca.read_only_user

  parent_root             = local.ca.parent_root
  signed_chain            = local.ca.signed_chain
  import_certificate      = local.ca.import_certificate
  import_key              = var.import_key
  import_certificate_file = local.ca.import_certificate_file
  import_key_file         = local.ca.import_key_file
  take_over_unit          = local.ca.take_over_unit

  dynamic "restore" {
    for_each = local.ca.restore[*]
    content {
      from             = restore.value.from
      root_fingerprint = try(coalesce(restore.value.root_fingerprint), local.ca.root_fingerprint)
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
    for_each = length(local.ca.timeouts) > 0 ? [local.ca.timeouts] : []
    content {
      create = lookup(timeouts.value, "create", null)
      read   = lookup(timeouts.value, "read", null)
      update = lookup(timeouts.value, "update", null)
      delete = lookup(timeouts.value, "delete", null)
    }
  }
}
