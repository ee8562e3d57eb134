# Several clusters on the same hosts

locals {
  nodes = {
    "1" = { host = "10.0.1.10" }
    "2" = { host = "10.0.1.11" }
    "3" = { host = "10.0.1.12" }
  }
}

# The clusters share a CA, but each one accepts only its own client certificates.
resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = local.nodes["1"], "2" = local.nodes["2"] }
}

resource "etcd_cluster" "k8s" {
  name    = "k8s"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer
  nodes   = local.nodes
}

# Each additional cluster needs its own two ports, and can have its own version and tuning.
resource "etcd_cluster" "events" {
  name                = "events"
  version             = "3.6.18"
  issuer              = etcd_step_ca.main.issuer
  nodes               = local.nodes
  client_port         = 2479
  peer_port           = 2480
  quota_backend_bytes = 4294967296
}
