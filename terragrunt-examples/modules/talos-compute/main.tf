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
  values = values(local.cluster.talos_image_file_ids)
}

locals {
  sizes = {
    controlplane = { cores = 4, memory_mb = 8192, disk_gb = 40 }
    worker       = { cores = 4, memory_mb = 16384, disk_gb = 100 }
  }
  without_override = { cores = null, memory_mb = null, disk_gb = null, gpu_passthrough = null }
  overrides        = { for name, node in module.plan.nodes : name => lookup(local.cluster.node_overrides, name, local.without_override) }
  disk_gb          = { for name, node in module.plan.nodes : name => coalesce(local.overrides[name].disk_gb, local.sizes[node.role].disk_gb) }
  without_image    = [for node, file_id in local.cluster.talos_image_file_ids : node if file_id == null]
  unknown_nodes    = setsubtract(keys(local.cluster.node_overrides), keys(module.plan.nodes))
}

resource "proxmox_virtual_environment_vm" "node" {
  for_each = module.plan.nodes

  name        = each.key
  description = "Talos ${each.value.role} of cluster ${local.cluster.cluster_name} (${local.cluster.cluster_id})"
  # Proxmox sorts tags, so an unsorted list would cause a diff.
  tags      = sort(["talos", "cluster-${local.cluster.cluster_id}", each.value.role])
  node_name = each.value.proxmox_node
  vm_id     = each.value.vm_id

  machine = "q35"
  bios    = "ovmf"
  # The first start of a cluster can hang with virtio-scsi-single.
  scsi_hardware   = "virtio-scsi-pci"
  started         = var.started
  stop_on_destroy = true

  # The provider would restart all VMs, and their etcd members, at once. An operator restarts them one at a time instead.
  reboot_after_update = false

  # The disk comes first, so that the VM no longer boots the ISO once Talos is installed.
  boot_order = ["scsi0", "ide0"]

  operating_system {
    type = "l26"
  }

  # Requires the qemu-guest-agent extension in the image. Nothing uses the agent's addresses, so nothing waits for them. A VM
  # that was created without wait_for_ip keeps that, and the default timeout of 15 minutes would delay its replacement.
  agent {
    enabled = true
    timeout = "5s"

    wait_for_ip {
      disabled = true
    }
  }

  cpu {
    cores = coalesce(local.overrides[each.key].cores, local.sizes[each.value.role].cores)
    type  = "host"
  }

  memory {
    dedicated = coalesce(local.overrides[each.key].memory_mb, local.sizes[each.value.role].memory_mb)
  }

  efi_disk {
    datastore_id = local.cluster.storage_default
    file_format  = "raw"
    type         = "4m"
  }

  disk {
    interface    = "scsi0"
    datastore_id = local.cluster.storage_default
    file_format  = "raw"
    size         = local.disk_gb[each.key]
    discard      = "on"
    ssd          = true
  }

  # A q35 machine has only ide0 and ide2. The initialization block uses ide2.
  cdrom {
    interface = "ide0"
    file_id   = local.cluster.talos_image_file_ids[each.value.proxmox_node]
  }

  network_device {
    bridge      = local.network.bridge_public
    vlan_id     = local.network.vlan_public
    mtu         = local.network.public_mtu
    mac_address = upper(each.value.public_mac)
    firewall    = local.cluster.security_group != null
  }

  dynamic "network_device" {
    for_each = local.network.use_sdn ? [true] : []
    content {
      bridge      = local.network.bridge_mesh
      vlan_id     = local.network.vlan_mesh
      mtu         = local.network.mesh_mtu
      mac_address = upper(each.value.mesh_mac)
      firewall    = local.cluster.security_group != null
    }
  }

  # The VM's addresses until it receives its machine configuration.
  initialization {
    datastore_id = local.cluster.storage_default
    interface    = "ide2"
    ip_config {
      ipv4 {
        address = "${each.value.public_ipv4}/24"
        gateway = module.plan.network.public_ipv4_gateway
      }
      dynamic "ipv6" {
        for_each = local.network.ipv6 ? [true] : []
        content {
          address = "${each.value.public_ipv6}/64"
          gateway = module.plan.network.public_ipv6_gateway
        }
      }
    }
  }

  dynamic "hostpci" {
    for_each = local.overrides[each.key].gpu_passthrough[*]
    content {
      device  = "hostpci0"
      mapping = hostpci.value.mapping
      pcie    = try(coalesce(hostpci.value.pcie), true)
    }
  }

  lifecycle {
    # A new image applies only to new VMs. Existing VMs are upgraded in place and keep the image of their first boot. They
    # also stay on their Proxmox node when proxmox_nodes changes, because changing node_name would replace them; migrate them
    # in Proxmox instead. A storage or network change would affect all VMs at once and stop etcd, so make it manually, one VM
    # at a time. With any change of a disk, the provider detaches those that it did not create, such as persistent volumes.
    ignore_changes = [
      cdrom[0].file_id, node_name, disk, efi_disk[0].datastore_id, initialization[0].datastore_id, network_device,
      agent[0].wait_for_ip,
    ]

    precondition {
      condition     = !local.network.use_sdn || (local.network.bridge_mesh != null && local.network.mesh_mtu != null)
      error_message = "use_sdn is true, but bridge_mesh or mesh_mtu is missing."
    }
    precondition {
      condition     = length(local.without_image) == 0
      error_message = "No boot image is available on ${join(", ", local.without_image)}. Add the missing nodes to nodes in common/proxmox.hcl, apply artifacts/registry, and plan again."
    }
    precondition {
      condition     = length(local.unknown_nodes) == 0
      error_message = "node_overrides refers to unknown nodes: ${join(", ", local.unknown_nodes)}. The cluster's nodes are ${join(", ", keys(module.plan.nodes))}."
    }
  }

  depends_on = [module.no_mocks, module.overrides]
}

# A recreated VM has the same ID again, but that is unknown in its plan, which replaces this resource.
resource "terraform_data" "machine" {
  for_each         = module.plan.nodes
  triggers_replace = proxmox_virtual_environment_vm.node[each.key].id
}

check "machines_that_run" {
  assert {
    condition = alltrue([
      for vm in proxmox_virtual_environment_vm.node :
      vm.disk[0].datastore_id == local.cluster.storage_default && vm.network_device[0].bridge == local.network.bridge_public && vm.network_device[0].vlan_id == local.network.vlan_public
    ])
    error_message = "The storage or network of existing VMs differs from cluster.hcl. An apply does not move them. Move them in Proxmox one at a time, and wait for `talosctl health` to pass after each."
  }
}

locals {
  resizes = flatten([
    for name, vm in proxmox_virtual_environment_vm.node : [
      for disk in vm.disk : disk.size > local.disk_gb[name] ? "${name} has ${disk.size} GB, and cannot shrink: raise its disk_gb" :
      "${name} has only ${disk.size} GB. On a Proxmox node, run: pvesh set /nodes/${vm.node_name}/qemu/${vm.vm_id}/resize --disk scsi0 --size ${local.disk_gb[name]}G"
      if disk.interface == "scsi0" && disk.size != local.disk_gb[name]
    ]
  ])
}

# live/nightly.sh reports each line after the first.
check "nodes" {
  assert {
    condition     = length(local.resizes) == 0
    error_message = "An apply resizes no disk. After a resize, reboot one VM at a time.\n${join("\n", local.resizes)}"
  }
}
