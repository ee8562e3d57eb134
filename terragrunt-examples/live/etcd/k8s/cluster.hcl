# Storage for the Kubernetes API servers. See the apiserver_flags output.
locals {
  etcd_version = "3.7.3"
  client_port  = 2379
  peer_port    = 2380

  # Hosts that run no member need their own client certificate.
  api_servers = {
    for i, address in compact(split(",", get_env("ETCD_API_SERVERS", ""))) : tostring(i + 1) => { host = address }
  }
}
