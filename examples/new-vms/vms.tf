# Set PROXMOX_VE_ENDPOINT, PROXMOX_VE_USERNAME and PROXMOX_VE_PASSWORD. The datastore "local" must allow snippets,
# which this provider uploads over SSH.
provider "proxmox" {}

variable "proxmox_node" {
  description = "The Proxmox VE node that runs the VMs."
  type        = string
  default     = "pve"
}

variable "addresses" {
  description = "IPv4 address of each VM, by node key, in the /24 network of the gateway."
  type        = map(string)
  default     = { "1" = "10.0.1.10", "2" = "10.0.1.11", "3" = "10.0.1.12" }
}

variable "gateway" {
  description = "Default gateway of the VMs."
  type        = string
  default     = "10.0.1.1"
}

resource "proxmox_virtual_environment_download_file" "debian" {
  node_name    = var.proxmox_node
  datastore_id = "local"
  content_type = "iso"
  url          = "https://cloud.debian.org/images/cloud/bookworm/latest/debian-12-genericcloud-amd64.qcow2"
  file_name    = "debian-12-genericcloud-amd64.img"

  # A newer image at this URL must not replace the VMs.
  overwrite = false
}

resource "proxmox_virtual_environment_file" "user_data" {
  node_name    = var.proxmox_node
  datastore_id = "local"
  content_type = "snippets"

  source_raw {
    file_name = "etcd-user-data.yaml"
    data      = local.user_data
  }
}

resource "proxmox_virtual_environment_vm" "etcd" {
  for_each = var.addresses

  name      = "etcd-${each.key}"
  node_name = var.proxmox_node

  # Otherwise, a change of the memory or the processors reboots all members at once. Drain and restart one VM at a time instead: see the guide "Maintenance".
  reboot_after_update = false

  cpu {
    cores = 2
  }

  memory {
    dedicated = 4096
  }

  disk {
    datastore_id = "local-lvm"
    file_id      = proxmox_virtual_environment_download_file.debian.id
    interface    = "virtio0"
    size         = 20
  }

  network_device {
    bridge = "vmbr0"
  }

  # Debian's cloud images expect a serial console.
  serial_device {}

  initialization {
    user_data_file_id = proxmox_virtual_environment_file.user_data.id

    ip_config {
      ipv4 {
        address = "${each.value}/24"
        gateway = var.gateway
      }
    }
  }
}

locals {
  vms = { for key, vm in proxmox_virtual_environment_vm.etcd : key => { id = vm.id, address = var.addresses[key] } }
}
