# API server hosts that run no member get their own client certificate.
resource "etcd_client_certificate" "api_servers" {
  count = length(var.api_servers) > 0 ? 1 : 0

  name                = "${var.name}-api-servers"
  cluster             = etcd_cluster.this.cluster
  nodes               = var.api_servers
  issuer_password     = var.issuer_password
  trusted_roots       = var.trusted_roots
  deletion_protection = local.deletion_protection
  delete_data         = var.delete_data
  forget_unreachable  = var.forget_unreachable
  read_only_user      = var.read_only_user
}
