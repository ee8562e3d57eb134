# IPv6-only hosts

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "2001:db8::10" }, "2" = { host = "2001:db8::11" } }
}

# If host is a DNS name, address sets the IP address that etcd listens on.
resource "etcd_cluster" "k8s" {
  name    = "k8s"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer
  nodes = {
    "1" = { host = "2001:db8::10" }
    "2" = { host = "2001:db8::11" }
    "3" = { host = "etcd-3.example.com", address = "2001:db8::12" }
  }
}
