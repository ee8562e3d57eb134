variable "cluster" {
  description = "The attribute cluster of an etcd_cluster."
  type        = any
}

# Give certificate, private_key and root_certificate to a provider block, a write-only attribute or a provisioner.
ephemeral "etcd_client_certificate" "run" {
  cluster  = var.cluster
  lifetime = "15m"
}
