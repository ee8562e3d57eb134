# Three new VMs, a CA, a cluster and its backups, in one apply.
#
#   tofu init
#   tofu apply -var "recipient=$(age-keygen -y identity.txt)"
#
# vms.tf creates the VMs on Proxmox VE. For another platform, replace that file: it must boot each VM with
# local.user_data and define local.vms.

terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
    proxmox = {
      source = "bpg/proxmox"
    }
  }
}

variable "private_key_file" {
  description = "SSH key to log in with. Its public key must be in the same path with .pub appended."
  type        = string
  default     = "~/.ssh/id_ed25519"
}

variable "recipient" {
  description = "The age public key to which backups are encrypted."
  type        = string
}

provider "etcd" {
  ssh {
    user               = "ops"
    private_key_file   = var.private_key_file
    trust_on_first_use = true

    # New VMs reuse addresses, so old entries of ~/.ssh/known_hosts would contradict their keys.
    known_hosts_file = "/dev/null"
  }
}

locals {
  user_data = "#cloud-config\n${yamlencode({
    users = [{
      name                = "ops"
      shell               = "/bin/bash"
      sudo                = "ALL=(ALL) NOPASSWD: ALL"
      ssh_authorized_keys = [trimspace(file(pathexpand("${var.private_key_file}.pub")))]
    }]
  })}"

  nodes = { for key, vm in local.vms : key => { host = vm.address, machine = terraform_data.machine[key].id } }
}

# Proxmox reuses VM IDs. This ID is new whenever a VM is created or replaced.
resource "terraform_data" "machine" {
  for_each         = local.vms
  triggers_replace = each.value.id
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = local.nodes["1"], "2" = local.nodes["2"] }
}

resource "etcd_cluster" "main" {
  name    = "main"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer
  nodes   = local.nodes
}

# These backups are lost with the VMs. In production, use an s3 block instead of directory.
resource "etcd_backup_schedule" "main" {
  name        = "main"
  cluster     = etcd_cluster.main.cluster
  directory   = "/var/backups/etcd"
  recipients  = [var.recipient]
  compression = "zstd"
}

output "endpoints" {
  value = etcd_cluster.main.endpoints
}
