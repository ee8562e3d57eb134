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

  parent_root             = var.parent_root
  signed_chain            = var.signed_chain
  import_certificate      = var.import_certificate
  import_key              = var.import_key
  import_certificate_file = var.import_certificate_file
  import_key_file         = var.import_key_file
  take_over_unit          = var.take_over_unit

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
