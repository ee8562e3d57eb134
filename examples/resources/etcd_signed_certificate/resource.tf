variable "csr" {
  description = "The client's PEM-encoded certificate signing request."
  type        = string
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}

resource "etcd_cluster" "k8s" {
  name    = "k8s"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer
  nodes   = { "1" = { host = "10.0.1.11" } }
}

resource "etcd_signed_certificate" "app" {
  cluster              = etcd_cluster.k8s.cluster
  csr                  = var.csr
  common_name          = "app"
  certificate_lifetime = "2160h"
}
