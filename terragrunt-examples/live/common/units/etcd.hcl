# Settings that the CA's unit and the etcd cluster units share.

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  ssh  = read_terragrunt_config("${local.live}/common/ssh.hcl").locals
}

terraform {
  before_hook "inputs" {
    commands    = ["plan", "apply"]
    execute     = ["${local.live}/common/check-inputs.sh"]
    working_dir = get_terragrunt_dir()
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    provider "etcd" {
      ssh {
        user             = ${jsonencode(local.ssh.user)}
        private_key_file = ${jsonencode(local.ssh.private_key_file)}
        known_hosts_file = ${jsonencode(local.ssh.known_hosts_file)}
      }
      download {
        mirror = ${local.etcd.download_mirror == "" ? "null" : jsonencode(local.etcd.download_mirror)}
      }
    }
  EOF
}
