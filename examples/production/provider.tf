terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = { source = "etcd-fleet/etcd" }
  }
}

variable "ssh_user" {
  description = "A user with sudo, or read_only_user together with ETCD_READ_ONLY=true."
  type        = string
  default     = "ops"
}

provider "etcd" {
  ssh {
    user = var.ssh_user
  }
}
