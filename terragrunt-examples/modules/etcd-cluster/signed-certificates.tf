variable "signed_certificates" {
  description = "Arguments of etcd_signed_certificate, by key. Each entry needs csr. Only an apply renews these certificates."
  type        = any
  default     = {}
  nullable    = false
  validation {
    condition     = provider::etcd::argument_errors({ signed_certificates = var.signed_certificates }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ signed_certificates = var.signed_certificates }, local.blocks))
  }
}

resource "etcd_signed_certificate" "this" {
  for_each = local.signed_certificates

  cluster              = etcd_cluster.this.cluster
  csr                  = each.value.csr
  common_name          = try(each.value.common_name, null)
  certificate_lifetime = try(each.value.certificate_lifetime, null)
  renew_trigger        = try(each.value.renew_trigger, null)
  revoke_on_destroy    = try(each.value.revoke_on_destroy, null)
}
