# API server hosts that run no member get their own client certificate.
resource "etcd_client_certificate" "api_servers" {
  count = length(local.api_servers) > 0 ? 1 : 0

  name                = "${local.cluster.name}-api-servers"
  cluster             = etcd_cluster.this.cluster
  nodes               = local.api_servers
  issuer_password     = var.issuer_password
  trusted_roots       = local.cluster.trusted_roots
  deletion_protection = local.deletion_protection
  delete_data         = local.cluster.delete_data
  forget_unreachable  = local.cluster.forget_unreachable
  read_only_user      = local.cluster.read_only_user
}
