output "network" {
  description = "Prefixes, gateways, control plane VIP and VNet name of the cluster."
  value = {
    public_ipv6         = "fd00:${local.id}::/64"
    public_ipv4         = "10.0.${local.id}.0/24"
    public_ipv6_gateway = "fd00:${local.id}::1"
    public_ipv4_gateway = "10.0.${local.id}.1"
    global_ipv6         = var.gua_prefix
    loopbacks           = "fd00:255:${local.id}::/64"
    mesh_ipv6           = "fd00:256:${local.id}::/64"
    mesh_ipv6_gateway   = "fd00:256:${local.id}::1"
    control_plane_vip   = local.vip
    vnet                = "vnet${local.id}"
    pods_ipv6           = "fd00:${local.id}:1::/56"
    services_ipv6       = "fd00:${local.id}:2::/112"
  }
}

output "bgp" {
  description = "The routes that nodes learn, their ASNs, and the peer of the deprecated unnumbered peering."
  value = {
    gateway        = "fe80::255:ffff"
    default_routes = ["::/0", "0.0.0.0/0"]
    asns           = { for name, node in local.nodes : name => node.asn }
  }
}

output "nodes" {
  description = "Role, placement, addresses and IDs of each node, by node name."
  value       = local.nodes
}

output "endpoint" {
  description = "URL of the Kubernetes API."
  value       = var.ipv6 ? "https://[${local.vip}]:6443" : "https://${local.vip}:6443"
}
