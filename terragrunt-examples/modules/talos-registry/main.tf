terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

variable "image" {
  description = "The boot image, built by another unit."
  type = object({
    artifact_id            = string
    talos_version          = string
    kubernetes_version     = optional(string)
    platform               = string
    architecture           = string
    format                 = string
    file_name              = string
    url                    = optional(string)
    oci                    = optional(string)
    path                   = optional(string)
    sha256                 = optional(string)
    size_bytes             = optional(number)
    installer_image        = optional(string)
    installer_image_digest = optional(string)
  })
}

variable "storage" {
  description = "Proxmox storage for boot images. It must allow the content type iso."
  type        = string
}

variable "proxmox_nodes" {
  description = "Proxmox nodes that need the image. It is uploaded only once to shared storage."
  type        = list(string)
}

module "no_mocks" {
  source = "../no-mocks"
  values = [var.image.artifact_id, var.image.file_name]
}

resource "talos_artifact_copy" "proxmox" {
  provider = etcd

  source = var.image

  # This is the default. VMs keep referring to the image of their first boot and do not start without it. When no VM refers
  # to an old image any more, set this to false for one apply.
  keep_previous = true

  proxmox {
    storage = var.storage
    nodes   = var.proxmox_nodes
  }

  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "Talos image on Proxmox: ${self.status}"
    }
  }

  depends_on = [module.no_mocks]
}

output "talos_image_file_ids" {
  description = "File ID of the image by Proxmox node, for a VM's cdrom.file_id."
  value       = talos_artifact_copy.proxmox.talos_image_file_ids
}

output "talos_image_file_name" {
  description = "Name of the image on the storage."
  value       = talos_artifact_copy.proxmox.talos_image_file_name
}

output "talos_image_id" {
  description = "Schematic ID or build ID."
  value       = talos_artifact_copy.proxmox.talos_image_id
}

output "talos_version" {
  description = "Talos version."
  value       = talos_artifact_copy.proxmox.talos_version
}

output "kubernetes_version" {
  description = "Kubernetes version, without the v prefix."
  value       = talos_artifact_copy.proxmox.kubernetes_version
}
