# What `cargo lab bench talos` measures: a schedule for one Talos control plane.

terraform {
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

variable "node" {
  type = map(string)
}

variable "bucket" {
  type = map(string)
}

locals {
  ca = yamldecode(file("../secrets.yaml")).certs.os
}

provider "etcd" {
  ssh {
    user             = var.node.user
    private_key_file = var.node.private_key_file
    known_hosts_file = var.node.known_hosts_file
  }
}

resource "etcd_backup_schedule" "first" {
  name            = "first"
  nodes           = { "1" = { host = var.node.host } }
  schedule        = "yearly"
  recipients      = [var.bucket.recipient]
  secrets_version = 1

  talos {
    name           = "first"
    endpoints      = ["fd00:102::11"]
    ca_certificate = local.ca.crt
    ca_key         = local.ca.key
  }

  s3 {
    bucket            = var.bucket.name
    endpoint          = var.bucket.endpoint
    access_key_id     = var.bucket.access_key_id
    secret_access_key = var.bucket.secret_access_key
  }
}
