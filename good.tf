locals {
 nodes = {
  "1" = { host = var.hosts[0], zone="a" }
  "2" = { host = var.hosts[1], zone="b" }
  "3" = { host = var.hosts[2], zone="c" }
 }
}
resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { for k, n in local.nodes : k => n if k != "3" }
}
resource "etcd_cluster" "k8s" {
  name   = "k8s"
  issuer = etcd_step_ca.main.issuer
  nodes  = local.nodes
}
output "endpoints" { value = etcd_cluster.k8s.endpoints }
