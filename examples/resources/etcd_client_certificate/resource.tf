# Certificates for Kubernetes API servers that run on separate hosts.
resource "etcd_client_certificate" "apiserver" {
  name    = "apiserver"
  cluster = etcd_cluster.k8s.cluster

  nodes = {
    "1" = { host = "10.0.1.21" }
    "2" = { host = "10.0.1.22" }
  }
}

output "apiserver_flags" {
  value = etcd_client_certificate.apiserver.apiserver_flags
}

# A certificate for a service that runs as its own user and must be reloaded after a renewal.
resource "etcd_client_certificate" "metrics" {
  name             = "metrics"
  cluster          = etcd_cluster.k8s.cluster
  nodes            = { "1" = { host = "10.0.1.31" } }
  user             = "prometheus"
  ca_file          = "/etc/prometheus-etcd/ca.crt"
  certificate_file = "/etc/prometheus-etcd/client.crt"
  key_file         = "/etc/prometheus-etcd/client.key"
  reload_unit      = "prometheus.service"
}

resource "etcd_cluster" "k8s" {
  name    = "k8s"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer

  nodes = {
    "1" = { host = "10.0.1.10" }
    "2" = { host = "10.0.1.11" }
    "3" = { host = "10.0.1.12" }
  }
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}
