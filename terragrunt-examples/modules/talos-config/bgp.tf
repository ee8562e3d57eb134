# BGP on the mesh network, and the addresses of etcd and the kubelet. Talos rewrites the peer URLs of all etcd members as soon
# as those addresses change, and a revert does not repair that, so an existing cluster keeps what it has.

locals {
  previous_texts = try(var.previous_outputs.machine_configurations.value, {})

  # The first document of each node's previous configuration. Empty for a new cluster.
  previous = {
    for name in try(nonsensitive(keys(local.previous_texts)), []) :
    name => nonsensitive(yamldecode(split("\n---\n", local.previous_texts[name])[0]))
  }
  exists = length(local.previous) > 0

  # A control plane, whose names sort first.
  sample = try(values(local.previous)[0], {})

  # Patches append to these lists, so their first elements are this module's.
  had_bgp          = try(local.sample.machine.network.interfaces[0].routes[0].metric == local.fallback_metric, false)
  had_mesh_address = try(startswith(local.sample.machine.network.interfaces[1].addresses[0], trimsuffix(module.plan.network.mesh_ipv6, "/64")), false)
  uses_loopbacks = contains(
    [try(local.sample.cluster.etcd.advertisedSubnets[0], ""), try(local.sample.machine.kubelet.nodeIP.validSubnets[0], "")],
    module.plan.network.loopbacks,
  )

  # "numbered" peers with the gateway's address. "unnumbered" remains only in existing clusters: it accepts any
  # neighbour on the interface, so several nodes on one VNet peer with each other.
  has_mesh         = local.network.use_sdn && local.network.ipv6
  previous_peering = !local.had_bgp ? "none" : local.had_mesh_address ? "numbered" : "unnumbered"
  first_peering    = local.cluster.installer_has_frr == true && local.has_mesh ? "numbered" : "none"
  peering          = local.cluster.bgp != null ? (local.cluster.bgp ? "numbered" : "none") : local.exists ? local.previous_peering : local.first_peering
  has_bgp          = local.peering != "none"

  node_networks = local.uses_loopbacks ? [module.plan.network.loopbacks] : slice([module.plan.network.public_ipv6, module.plan.network.public_ipv4], local.first_family, 2)

  # A direct caller may run unnumbered BGP on a network that the SDN does not manage.
  has_own_mesh = local.peering == "unnumbered" && var.settings == null && local.network.ipv6

  or_disable = local.uses_loopbacks ? "" : ", or set bgp = false"
  address_refusal = try(compact([
    local.uses_loopbacks && !local.has_bgp && local.had_bgp ? "The etcd members of this cluster reach each other only through BGP, so it cannot be disabled. Remove bgp = false." : "",
    local.has_bgp && !local.has_mesh && !local.has_own_mesh ? "This cluster runs BGP, which needs the mesh network and IPv6. Set network.use_sdn and network.ipv6 to true${local.or_disable}." : "",
    local.has_bgp && local.cluster.installer_has_frr == false ? "This cluster runs BGP, but the shared installer has no FRR. Use mode imager, pin an installer with FRR in artifact_overrides${local.or_disable}." : "",
  ])[0], null)

  frr = {
    for name, node in module.plan.nodes : name => {
      apiVersion = "v1alpha1"
      kind       = "ExtensionServiceConfig"
      name       = "frr"
      configFiles = [
        {
          mountPath = "/usr/local/etc/frr/frr.conf"
          content = templatefile("${path.module}/frr.conf.tftpl", {
            name        = name
            asn         = node.asn
            loopback    = node.loopback
            public_ipv4 = node.public_ipv4
            is_numbered = local.peering == "numbered"
            neighbor    = local.peering == "numbered" ? module.plan.network.mesh_ipv6_gateway : coalesce(local.cluster.mesh_interface, "enp6s19")
            gateway     = module.plan.bgp.gateway
          })
        },
      ]
    }
  }
}

check "peering" {
  assert {
    condition     = local.peering != "unnumbered"
    error_message = "This cluster uses unnumbered BGP, with which nodes on one VNet can peer with each other instead of the gateway. To change only the peering, set bgp = true, and configure the gateway from the output bgp_gateway before you apply the nodes' configurations."
  }
}
