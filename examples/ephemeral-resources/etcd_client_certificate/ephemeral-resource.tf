variable "cluster" {
  description = "The cluster attribute of an etcd_cluster."
  type        = any
}

# Pass certificate, private_key and root_certificate to a provider block, a write-only attribute or a provisioner.
ephemeral "etcd_client_certificate" "run" {
  cluster  = var.cluster
  lifetime = "15m"
}
