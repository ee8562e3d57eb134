variable "signed_certificates" {
  description = "Arguments of etcd_signed_certificate, by key. Each entry needs csr. Only an apply renews these certificates."
  type        = any
  default     = {}
  nullable    = false
  validation {
    condition     = try(alltrue([for certificate in values(var.signed_certificates) : length(setsubtract(keys(certificate), local.keys["signed_certificates"])) == 0]), false)
    error_message = "signed_certificates must be a map of objects with only these keys: ${join(", ", local.keys["signed_certificates"])}."
  }
}

resource "etcd_signed_certificate" "this" {
  for_each = var.signed_certificates

  cluster              = etcd_cluster.this.cluster
  csr                  = each.value.csr
  common_name          = try(each.value.common_name, null)
  certificate_lifetime = try(each.value.certificate_lifetime, null)
  renew_trigger        = try(each.value.renew_trigger, null)
  revoke_on_destroy    = try(each.value.revoke_on_destroy, null)
}
