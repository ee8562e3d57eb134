# A CA and a three-member cluster with mutual TLS, on three hosts that are reachable over SSH.
# `cargo lab demo` applies this. It follows docs/guides/getting-started.md, with variables.
#
#   tofu init
#   tofu apply -var 'hosts=["10.0.1.10","10.0.1.11","10.0.1.12"]'

terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

variable "hosts" {
  description = "IP addresses of three Linux hosts with systemd."
  type        = list(string)
}

variable "ssh_user" {
  description = "SSH user: root, or a user with sudo rights."
  type        = string
  default     = "root"
}

variable "private_key_file" {
  description = "Path of the SSH private key. If null, the SSH agent is tried first, then the keys in ~/.ssh."
  type        = string
  default     = null
}

variable "known_hosts_file" {
  description = "Path of the known_hosts file that lists the hosts' keys."
  type        = string
  default     = "~/.ssh/known_hosts"
}

variable "download_mirror" {
  description = "Directory or URL that holds the release archives. If null, they are downloaded from upstream."
  type        = string
  default     = null
}

variable "protected" {
  description = "Deletion protection. Set it to false and apply before you destroy."
  type        = bool
  default     = true
}

variable "delete_data" {
  description = "Whether a destroy deletes data and keys instead of moving them aside."
  type        = bool
  default     = false
}

provider "etcd" {
  ssh {
    user             = var.ssh_user
    private_key_file = var.private_key_file
    known_hosts_file = var.known_hosts_file
  }
  download {
    mirror = var.download_mirror
  }
}

locals {
  nodes = { for i, host in var.hosts : tostring(i + 1) => { host = host } }
}

resource "etcd_step_ca" "main" {
  name                = "main"
  nodes               = { "1" = local.nodes["1"], "2" = local.nodes["2"] }
  deletion_protection = var.protected
  delete_data         = var.delete_data
}

resource "etcd_cluster" "demo" {
  name                = "demo"
  version             = "3.7.5"
  issuer              = etcd_step_ca.main.issuer
  nodes               = local.nodes
  deletion_protection = var.protected
  delete_data         = var.delete_data
}

output "endpoints" {
  value = etcd_cluster.demo.endpoints
}

output "members" {
  value = etcd_cluster.demo.members
}

output "client_certificate" {
  value = etcd_cluster.demo.client_certificate
}
