module "plan" {
  source        = "../address-plan"
  cluster_id    = var.cluster_id
  cluster_name  = var.cluster_name
  controlplanes = var.controlplanes
  workers       = var.workers
  proxmox_nodes = var.proxmox_nodes
  gua_prefix    = var.gua_prefix
  ipv6          = var.network.ipv6
}

module "overrides" {
  source               = "../artifact-overrides"
  overrides            = var.artifact_overrides
  shared_talos_version = var.shared_talos_version
}

module "no_mocks" {
  source = "../no-mocks"
  values = [var.installer_image, var.talos_image_id]
}

locals {
  # Versions are accepted with or without the v prefix and normalized here.
  talos_version      = try(coalesce(module.overrides.tagged_talos_version, "v${trimprefix(var.talos_version, "v")}"), module.overrides.tagged_talos_version)
  kubernetes_version = try(trimprefix(var.kubernetes_version, "v"), null)

  # Lists of both address families start with IPv6, which an IPv4-only cluster skips.
  first_family = var.network.ipv6 ? 0 : 1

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
        mtu            = var.network.public_mtu
        addresses      = concat(slice(["${node.public_ipv6}/64", "${node.public_ipv4}/24"], local.first_family, 2), [for address in node.global_ipv6[*] : "${address}/64"])
        routes         = local.default_routes
      },
      node.role == "controlplane" ? { vip = { ip = module.plan.network.control_plane_vip } } : {},
    )
  }

  mesh_interface = {
    for name, node in module.plan.nodes : name => merge(
      { deviceSelector = { hardwareAddr = node.mesh_mac }, dhcp = false, mtu = var.network.mesh_mtu },
      local.peering == "numbered" ? { addresses = ["${node.mesh_ipv6}/64"] } : {},
    )
  }

  machine = {
    for name, node in module.plan.nodes : name => {
      machine = {
        install = { image = var.installer_image, disk = var.install_disk, wipe = false }
        network = {
          nameservers = var.nameservers != null ? var.nameservers : slice(["2606:4700:4700::1111", "1.1.1.1"], local.first_family, 2)
          interfaces = concat(
            [local.public_interface[name]],
            [for use_sdn in [var.network.use_sdn] : local.mesh_interface[name] if use_sdn],
            [for ipv6 in [var.network.ipv6] : { interface = "lo", addresses = ["${node.loopback}/128"] } if ipv6],
          )
        }
        kubelet = { nodeIP = { validSubnets = local.node_networks } }
      }
    }
  }

  cluster = {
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
      condition     = var.installer_talos_version == null || trimprefix(coalesce(var.installer_talos_version, "-"), "v") == trimprefix(coalesce(local.talos_version, "-"), "v")
      error_message = "The machines boot Talos ${coalesce(local.talos_version, "?")}, but the shared installer would install ${coalesce(var.installer_talos_version, "?")}. Apply both artifacts/images and artifacts/registry, or override both images."
    }
  }

  depends_on = [module.no_mocks, module.overrides]
}

check "pinned_installer" {
  assert {
    condition     = !module.overrides.has_own_installer || lookup(var.artifact_overrides, "kubernetes_version", null) != null
    error_message = "installer_image pins Talos, but Kubernetes stays unpinned, and follows the shared version: now ${coalesce(local.kubernetes_version, "?")}. To pin it, set kubernetes_version in artifact_overrides."
  }
  assert {
    condition     = try(split(".", var.boot_talos_version)[1] == split(".", local.talos_version)[1], true)
    error_message = "New VMs boot an image of Talos ${coalesce(var.boot_talos_version, "?")} to install ${coalesce(local.talos_version, "?")}, which is another minor version. An older image may reject the configuration. Before you create a VM, set iso_file_id in artifact_overrides to a matching image."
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
  cluster_name       = var.cluster_name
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

  cluster_name       = var.cluster_name
  cluster_endpoint   = module.plan.endpoint
  machine_type       = each.value.role
  machine_secrets    = talos_machine_secrets.this.machine_secrets
  talos_version      = local.contract
  kubernetes_version = local.kubernetes_version
  docs               = false
  examples           = false

  # A patch can hold a registry's password, and a plan would print it once for each node.
  config_patches = sensitive(concat(
    [yamlencode(local.machine[each.key]), module.hostname.patches[each.key], yamlencode(local.cluster)],
    [for role in [each.value.role] : yamlencode(local.control_plane) if role == "controlplane"],
    [for has_bgp in [local.has_bgp] : yamlencode(local.frr[each.key]) if has_bgp],
    var.config_patches,
    each.value.role == "controlplane" ? var.controlplane_patches : var.worker_patches,
    lookup(var.node_patches, each.key, []),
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
  cluster_name         = var.cluster_name
  client_configuration = talos_machine_secrets.this.client_configuration
  endpoints            = [for node in module.plan.nodes : node.address if node.role == "controlplane"]
  nodes                = [for node in module.plan.nodes : node.address]
}
