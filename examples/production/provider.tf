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
  # A saved plan then does not store the user, so another login can apply it.
  ephemeral = true
}

provider "etcd" {
  ssh {
    user = var.ssh_user
  }
}
