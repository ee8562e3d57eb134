terraform {
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

locals {
  blocks = { restore = { block = "etcd_cluster.restore" } }
}

# For { from = "latest", to_tme = "..." }: restore.to_tme is not supported. Did you mean to_time?
variable "restore" {
  type    = any
  default = null
  validation {
    condition     = provider::etcd::argument_errors({ restore = var.restore }, local.blocks) == ""
    error_message = provider::etcd::argument_errors({ restore = var.restore }, local.blocks)
  }
}
