# Storage for the Kubernetes API servers. See the apiserver_flags output.
locals {
  etcd_version = "3.7.5"
  client_port  = 2379
  peer_port    = 2380

  # Hosts that run no member need their own client certificate.
  # api_servers = { "1" = { host = "10.0.1.21" }, "2" = { host = "10.0.1.22" } }
}
