output "issuer" {
  description = "Value for the issuer attribute of a cluster."
  value       = etcd_step_ca.this.issuer
}

output "root_certificate" {
  description = "The PEM-encoded root certificate."
  value       = etcd_step_ca.this.root_certificate
}

output "intermediate_csr" {
  description = "The certificate signing request for the company CA."
  value       = etcd_step_ca.this.intermediate_csr
}

output "status" {
  description = "ready, or a description of the problem. The module has no postcondition on it, so that a failing CA never blocks the repair of a cluster."
  value       = etcd_step_ca.this.status
}
