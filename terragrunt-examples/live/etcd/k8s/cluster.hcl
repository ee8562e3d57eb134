# For the API servers of Kubernetes: see the output apiserver_flags.
locals {
  etcd_version = "3.5.35"
  client_port  = 2379
  peer_port    = 2380

  # Hosts without a member need a client certificate of their own.
  api_servers = {
    for i, address in compact(split(",", get_env("ETCD_API_SERVERS", ""))) : tostring(i + 1) => { host = address }
  }
}
