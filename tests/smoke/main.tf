# A plan that contacts no host: the address is unknown until the apply.

terraform {
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

resource "terraform_data" "machine" {
  input = "127.0.0.1"
}

locals {
  nodes = { "1" = { host = terraform_data.machine.output } }
}

resource "etcd_step_ca" "main" {
  name        = "smoke"
  nodes       = local.nodes
  active_node = "1"
}

resource "etcd_cluster" "main" {
  name   = "smoke"
  issuer = etcd_step_ca.main.issuer
  nodes  = local.nodes
}

output "schematic_id" {
  value = provider::etcd::schematic_id(yamlencode({
    customization = {
      systemExtensions = {
        officialExtensions = ["siderolabs/qemu-guest-agent"]
      }
    }
  }))
}
