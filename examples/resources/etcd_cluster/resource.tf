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

# The flags for kube-apiserver on the first node's host. For the other hosts, use `members`.
output "apiserver_flags" {
  value = {
    etcd-servers  = join(",", etcd_cluster.k8s.endpoints)
    etcd-cafile   = etcd_cluster.k8s.client_certificate.ca_file
    etcd-certfile = etcd_cluster.k8s.client_certificate.certificate_file
    etcd-keyfile  = etcd_cluster.k8s.client_certificate.key_file
  }
}
