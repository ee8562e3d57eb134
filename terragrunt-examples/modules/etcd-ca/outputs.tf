output "issuer" {
  description = "Value for the issuer attribute of a cluster."
  value       = etcd_step_ca.this.issuer
}

output "root_certificate" {
  description = "The PEM-encoded root certificate."
  value       = etcd_step_ca.this.root_certificate
}

output "root_fingerprint" {
  description = "The SHA-256 fingerprint of the root certificate."
  value       = etcd_step_ca.this.root_fingerprint
}

output "intermediate_csr" {
  description = "The certificate signing request for the company CA."
  value       = etcd_step_ca.this.intermediate_csr
}

output "status" {
  description = "ready, or a description of the problem. The module has no postcondition on it, so that a failing CA never blocks the repair of a cluster."
  value       = etcd_step_ca.this.status
}

output "backup_location" {
  description = "The s3:// URL or the directory of the backups. Null without backup."
  value       = one(etcd_backup_schedule.this[*].location)
}

output "backup_key_arn" {
  description = "ARN of the KMS key. Null without backup_key."
  value       = one(etcd_backup_key.this[*].arn)
}
