# Settings that the CA's unit and the etcd cluster units share.

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  ssh  = read_terragrunt_config("${local.live}/common/ssh.hcl").locals

  # Only the paths of these files are passed on. restore.tfvars applies to all clusters.
  unit         = basename(get_terragrunt_dir())
  secret_files = [for name in [local.unit == "ca" ? "ca-restore" : "restore", local.unit] : "${local.etcd.secrets_directory}/${name}.tfvars"]

  ambient_variables = run_cmd("--terragrunt-quiet", "--terragrunt-global-cache", "${local.live}/common/check-inputs.sh", "--list")
}

terraform {
  extra_arguments "secrets" {
    commands           = get_terraform_commands_that_need_vars()
    optional_var_files = local.secret_files
  }

  before_hook "secrets" {
    commands = ["plan", "apply"]
    execute  = concat(["${local.live}/common/check-secrets.sh"], local.secret_files)
  }

  before_hook "inputs" {
    commands = ["plan", "apply"]
    execute  = ["${local.live}/common/check-inputs.sh", local.ambient_variables]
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
