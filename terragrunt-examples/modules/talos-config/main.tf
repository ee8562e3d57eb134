module "plan" {
  source        = "../address-plan"
  cluster_id    = local.cluster.cluster_id
  cluster_name  = local.cluster.cluster_name
  controlplanes = local.cluster.controlplanes
  workers       = local.cluster.workers
  proxmox_nodes = local.cluster.proxmox_nodes
  gua_prefix    = local.cluster.gua_prefix
  ipv6          = local.network.ipv6
}

module "overrides" {
  source               = "../artifact-overrides"
  overrides            = local.cluster.artifact_overrides
  shared_talos_version = local.cluster.shared_talos_version
}

module "no_mocks" {
  source = "../no-mocks"
  values = [local.cluster.installer_image, local.cluster.talos_image_id]
}

locals {
  # Versions are accepted with or without the v prefix and normalized here.
  talos_version      = try(coalesce(module.overrides.tagged_talos_version, "v${trimprefix(local.cluster.talos_version, "v")}"), module.overrides.tagged_talos_version)
  kubernetes_version = try(trimprefix(local.cluster.kubernetes_version, "v"), null)

  # Lists of both address families start with IPv6, which an IPv4-only cluster skips.
  first_family = local.network.ipv6 ? 0 : 1

  # With BGP, the static routes are a fallback. FRR reads the high byte of a metric as the administrative distance, so 200
  # ranks below BGP routes (20). Any metric below 2^24 would have distance 0 and always win.
  fallback_metric  = 200 * pow(2, 24)
  route_preference = local.has_bgp ? { metric = local.fallback_metric } : {}

  default_routes = slice([
    merge({ network = "::/0", gateway = module.plan.network.public_ipv6_gateway }, local.route_preference),
    merge({ network = "0.0.0.0/0", gateway = module.plan.network.public_ipv4_gateway }, local.route_preference),
  ], local.first_family, 2)

  public_interface = {
    for name, node in module.plan.nodes : name => merge(
      {
        deviceSelector = { hardwareAddr = node.public_mac }
        dhcp           = false
        mtu            = local.network.public_mtu
        addresses      = concat(slice(["${node.public_ipv6}/64", "${node.public_ipv4}/24"], local.first_family, 2), [for address in node.global_ipv6[*] : "${address}/64"])
        routes         = local.default_routes
      },
      node.role == "controlplane" ? { vip = { ip = module.plan.network.control_plane_vip } } : {},
    )
  }

  mesh_interface = {
    for name, node in module.plan.nodes : name => merge(
      { deviceSelector = { hardwareAddr = node.mesh_mac }, dhcp = false, mtu = local.network.mesh_mtu },
      local.peering == "numbered" ? { addresses = ["${node.mesh_ipv6}/64"] } : {},
    )
  }

  machine = {
    for name, node in module.plan.nodes : name => {
      machine = {
        install = { image = local.cluster.installer_image, disk = coalesce(local.cluster.install_disk, "/dev/sda"), wipe = false }
        network = {
          nameservers = local.cluster.nameservers != null ? local.cluster.nameservers : slice(["2606:4700:4700::1111", "1.1.1.1"], local.first_family, 2)
          interfaces = concat(
            [local.public_interface[name]],
            [for use_sdn in [local.network.use_sdn] : local.mesh_interface[name] if use_sdn],
            [for ipv6 in [local.network.ipv6] : { interface = "lo", addresses = ["${node.loopback}/128"] } if ipv6],
          )
        }
        kubelet = { nodeIP = { validSubnets = local.node_networks } }
      }
    }
  }

  kubernetes = {
    cluster = {
      network = {
        # Cilium is installed once the Kubernetes API is available.
        cni            = { name = "none" }
        podSubnets     = slice([module.plan.network.pods_ipv6, "10.244.0.0/16"], local.first_family, 2)
        serviceSubnets = slice([module.plan.network.services_ipv6, "10.96.0.0/12"], local.first_family, 2)
      }
      proxy = { disabled = true }
    }
  }

  control_plane = {
    cluster = {
      apiServer = { certSANs = [module.plan.network.control_plane_vip] }
      etcd      = { advertisedSubnets = local.node_networks }
    }
  }
}

resource "talos_machine_secrets" "this" { # In live, only TALOS_PROTECTED=false allows their destruction.
  talos_version = local.talos_version

  lifecycle {
    # A lower version would regenerate the secrets, and the existing nodes would no longer belong to the cluster.
    ignore_changes = [talos_version]

    precondition {
      condition     = local.cluster.installer_talos_version == null || trimprefix(coalesce(local.cluster.installer_talos_version, "-"), "v") == trimprefix(coalesce(local.talos_version, "-"), "v")
      error_message = "The machines boot Talos ${coalesce(local.talos_version, "?")}, but the shared installer would install ${coalesce(local.cluster.installer_talos_version, "?")}. Apply both artifacts/images and artifacts/registry, or override both images."
    }
  }

  depends_on = [module.no_mocks, module.overrides]
}

check "pinned_installer" {
  assert {
    condition     = !module.overrides.has_own_installer || lookup(local.cluster.artifact_overrides, "kubernetes_version", null) != null
    error_message = "installer_image pins Talos, but Kubernetes stays unpinned, and follows the shared version: now ${coalesce(local.kubernetes_version, "?")}. To pin it, set kubernetes_version in artifact_overrides."
  }
  assert {
    condition     = try(split(".", local.cluster.boot_talos_version)[1] == split(".", local.talos_version)[1], true)
    error_message = "New VMs boot an image of Talos ${coalesce(local.cluster.boot_talos_version, "?")} to install ${coalesce(local.talos_version, "?")}, which is another minor version. An older image may reject the configuration. Before you create a VM, set iso_file_id in artifact_overrides to a matching image."
  }
}

# The version selects the defaults of the generated configuration. Those of a later version can require a reboot, and Talos
# accepts those of an earlier one, so they stay as they were at the creation.
resource "terraform_data" "contract" {
  input = local.talos_version

  lifecycle {
    ignore_changes = [input]
  }
}

locals {
  # After a rollback to a version before the first one, Talos could not parse the pinned defaults.
  is_rolled_back = try(tonumber(split(".", local.talos_version)[1]) < tonumber(split(".", terraform_data.contract.input)[1]), false)
  contract       = local.is_rolled_back ? local.talos_version : terraform_data.contract.input
}

data "talos_machine_configuration" "unpatched" {
  cluster_name       = local.cluster.cluster_name
  cluster_endpoint   = module.plan.endpoint
  machine_type       = "worker"
  machine_secrets    = talos_machine_secrets.this.machine_secrets
  talos_version      = local.contract
  kubernetes_version = local.kubernetes_version
  docs               = false
  examples           = false

  # These concern the whole cluster, and would be repeated for each node below.
  lifecycle {
    precondition {
      condition     = local.address_refusal == null
      error_message = coalesce(local.address_refusal, "-")
    }
    precondition {
      condition     = length(local.unknown_nodes) == 0
      error_message = "There are patches for unknown nodes: ${join(", ", local.unknown_nodes)}. The cluster's nodes are ${join(", ", keys(module.plan.nodes))}."
    }
    precondition {
      condition     = length(local.rejected_by_workers) == 0
      error_message = "A patch for workers sets ${join(" and ", local.rejected_by_workers)}, which Talos accepts only on control planes. Move that to controlplane_patches."
    }
  }
}

module "hostname" {
  source    = "./hostname"
  generated = data.talos_machine_configuration.unpatched.machine_configuration
  names     = keys(module.plan.nodes)
}

data "talos_machine_configuration" "node" {
  for_each = module.plan.nodes

  cluster_name       = local.cluster.cluster_name
  cluster_endpoint   = module.plan.endpoint
  machine_type       = each.value.role
  machine_secrets    = talos_machine_secrets.this.machine_secrets
  talos_version      = local.contract
  kubernetes_version = local.kubernetes_version
  docs               = false
  examples           = false

  # A patch can hold a registry's password, and a plan would print it once for each node.
  config_patches = sensitive(concat(
    [yamlencode(local.machine[each.key]), module.hostname.patches[each.key], yamlencode(local.kubernetes)],
    [for role in [each.value.role] : yamlencode(local.control_plane) if role == "controlplane"],
    [for has_bgp in [local.has_bgp] : yamlencode(local.frr[each.key]) if has_bgp],
    local.config_patches,
    each.value.role == "controlplane" ? local.controlplane_patches : local.worker_patches,
    lookup(local.node_patches, each.key, []),
  ))

  # A patch can change the addresses, too.
  lifecycle {
    postcondition {
      condition = !contains(keys(local.previous), each.key) || alltrue([
        for now in [try(yamldecode(split("\n---\n", self.machine_configuration)[0]), {})] :
        try(now.cluster.etcd.advertisedSubnets, null) == try(local.previous[each.key].cluster.etcd.advertisedSubnets, null) &&
        try(now.cluster.etcd.listenSubnets, null) == try(local.previous[each.key].cluster.etcd.listenSubnets, null) &&
        try(now.machine.kubelet.nodeIP.validSubnets, null) == try(local.previous[each.key].machine.kubelet.nodeIP.validSubnets, null)
      ])
      error_message = "This would change the addresses of etcd or the kubelet on ${each.key}, and etcd would lose its quorum at the next restarts. Nothing was changed. Restore cluster_id, network.ipv6, and any patch of advertisedSubnets, listenSubnets or validSubnets. If the cluster has no nodes yet, destroy this unit with TALOS_PROTECTED=false and apply again."
    }
  }
}

data "talos_client_configuration" "this" {
  cluster_name         = local.cluster.cluster_name
  client_configuration = talos_machine_secrets.this.client_configuration
  endpoints            = [for node in module.plan.nodes : node.address if node.role == "controlplane"]
  nodes                = [for node in module.plan.nodes : node.address]
}
