output "endpoints" {
  description = "Client URLs."
  value       = etcd_cluster.this.endpoints
}

output "client_certificate" {
  description = "Paths of a client certificate on the first host."
  value       = etcd_cluster.this.client_certificate
}

output "members" {
  description = "Name and location of each member."
  value       = etcd_cluster.this.members
}

output "apiserver_flags" {
  description = "etcd flags for kube-apiserver on the hosts in api_servers, or on the first member's host if api_servers is empty."
  value = coalescelist(flatten(etcd_client_certificate.api_servers[*].apiserver_flags), [
    "--etcd-servers=${etcd_cluster.this.endpoints_joined}",
    "--etcd-cafile=${etcd_cluster.this.client_certificate.ca_file}",
    "--etcd-certfile=${etcd_cluster.this.client_certificate.certificate_file}",
    "--etcd-keyfile=${etcd_cluster.this.client_certificate.key_file}",
  ])
}

output "status" {
  description = "ready, or a description of the problem."
  value       = etcd_cluster.this.status
}

output "backup_location" {
  description = "The s3:// URL or the directory of the backups. Null without backup."
  value       = one(etcd_backup_schedule.this[*].location)
}

output "backup_key_arn" {
  description = "ARN of the KMS key. Null without backup_key."
  value       = one(etcd_backup_key.this[*].arn)
}

# An empty map would be a planned change for a unit that has no signed certificates. A null output is not.
output "signed_certificates" {
  description = "certificate, root_certificate, renew_at, expires_at and status of each signed certificate, by key. Null without signed_certificates."
  value = length(etcd_signed_certificate.this) == 0 ? null : {
    for key, signed in etcd_signed_certificate.this : key => {
      certificate      = signed.certificate
      root_certificate = signed.root_certificate
      renew_at         = signed.renew_at
      expires_at       = signed.expires_at
      status           = signed.status
    }
  }
}

output "snapshot_location" {
  description = "The s3:// URL or the path of the snapshot. Null without snapshot."
  value       = one(etcd_snapshot.this[*].location)
}
