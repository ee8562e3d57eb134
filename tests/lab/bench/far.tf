# A CA and a cluster whose hosts are reached through the lab's slow link.

terraform {
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

variable "hosts" {
  type = list(string)
}

variable "proxies" {
  description = "The SSH endpoint of each host."
  type        = list(object({ host = string, port = number }))
}

variable "private_key_file" {
  type = string
}

variable "known_hosts_file" {
  type = string
}

variable "download_mirror" {
  type = string
}

variable "delivery" {
  type = string
}

provider "etcd" {
  ssh {
    user             = "root"
    private_key_file = var.private_key_file
    known_hosts_file = var.known_hosts_file
  }
  download {
    mirror   = var.download_mirror
    delivery = var.delivery
  }
}

locals {
  nodes = { for i, address in var.hosts : tostring(i + 1) => merge(var.proxies[i], { address = address }) }
}

resource "etcd_step_ca" "main" {
  name        = "main"
  nodes       = { "1" = local.nodes["1"] }
  active_node = "1"
}

resource "etcd_cluster" "main" {
  name   = "main"
  issuer = etcd_step_ca.main.issuer
  nodes  = local.nodes

  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "etcd cluster ${self.name}: ${self.status}"
    }
  }
}
