variable "client_certificates" {
  description = "Arguments and blocks of etcd_client_certificate, by key. name defaults to NAME-KEY. trusted_roots and the deletion settings default to the cluster's."
  type        = any
  default     = {}
  nullable    = false
  validation {
    condition     = provider::etcd::argument_errors({ client_certificates = var.client_certificates }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ client_certificates = var.client_certificates }, local.blocks))
  }
}

resource "etcd_client_certificate" "this" {
  for_each = local.client_certificates

  cluster              = etcd_cluster.this.cluster
  issuer_password      = var.issuer_password
  name                 = try(coalesce(each.value.name), "${local.cluster.name}-${each.key}")
  nodes                = try(each.value.nodes, null)
  common_name          = try(each.value.common_name, null)
  sans                 = try(each.value.sans, null)
  user                 = try(each.value.user, null)
  group                = try(each.value.group, null)
  key_mode             = try(each.value.key_mode, null)
  ca_file              = try(each.value.ca_file, null)
  certificate_file     = try(each.value.certificate_file, null)
  key_file             = try(each.value.key_file, null)
  certificate_lifetime = try(each.value.certificate_lifetime, null)
  renewal_timers       = try(each.value.renewal_timers, null)
  renew_trigger        = try(each.value.renew_trigger, null)
  reload_unit          = try(each.value.reload_unit, null)
  revoke_on_destroy    = try(each.value.revoke_on_destroy, null)
  trusted_roots        = try(each.value.trusted_roots, local.cluster.trusted_roots)
  deletion_protection  = coalesce(try(each.value.deletion_protection, null), local.deletion_protection)
  delete_data          = try(coalesce(try(each.value.delete_data, null), local.cluster.delete_data), null)
  forget_unreachable   = try(coalesce(try(each.value.forget_unreachable, null), local.cluster.forget_unreachable), null)
  read_only_user       = try(each.value.read_only_user, local.cluster.read_only_user)

  dynamic "timeouts" {
    for_each = try(each.value.timeouts[*], [])
    content {
      create = try(timeouts.value.create, null)
      read   = try(timeouts.value.read, null)
      update = try(timeouts.value.update, null)
      delete = try(timeouts.value.delete, null)
    }
  }
}
