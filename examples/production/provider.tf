terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = { source = "etcd-fleet/etcd" }
  }
}

provider "etcd" {
  ssh {
    user = "ops"
  }
}
