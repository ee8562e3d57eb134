# The provider and the secrets of the CA units and the etcd cluster units.

locals {
  common    = find_in_parent_folders("common")
  unit      = basename(get_terragrunt_dir())
  overrides = read_terragrunt_config("${local.common}/environment.hcl").locals.overrides
  state     = merge(read_terragrunt_config("${local.common}/state.hcl").locals, local.overrides.state)
  etcd = merge(
    { download_mirror = "", secrets_directory = "${get_env("HOME", "")}/.config/etcd-secrets" },
    read_terragrunt_config("${local.common}/etcd.hcl").locals, local.overrides.etcd,
  )

  # Only the paths of these files are passed on. common.tfvars applies to all units, restore.tfvars to all clusters, and
  # ca-restore.tfvars to all CAs.
  is_ca        = fileexists("${get_terragrunt_dir()}/ca.hcl")
  secret_files = [for name in ["common", local.is_ca ? "ca-restore" : "restore", local.unit] : "${local.etcd.secrets_directory}/${name}.tfvars"]
  described    = [for file in local.secret_files : fileexists(file) ? file : "${file}, which does not exist"]
  secrets_hint = "Shared access keys belong in secret_access_keys of ${local.described[0]}. Other secrets belong in ${local.described[2]}."

  # With this name, an apply resumes what a cancelled job has created but not saved. A local path would not identify a state.
  state_name = "${local.state.endpoint}/${local.state.bucket}${trimprefix(get_terragrunt_dir(), dirname(local.common))}"
}

terraform {
  extra_arguments "secrets" {
    commands           = get_terraform_commands_that_need_vars()
    optional_var_files = local.secret_files
    env_vars = {
      ETCD_SECRETS_HINT = local.secrets_hint
      TF_VAR_login      = jsonencode({ ssh = read_terragrunt_config("${local.common}/units/ssh.hcl").locals.settings })
    }
  }

  before_hook "prepare" {
    commands = get_terraform_commands_that_need_vars()
    execute  = concat(["sh", "../settings/scripts/prepare-etcd.sh"], local.secret_files)
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    ${read_terragrunt_config("${local.common}/units/ssh.hcl").locals.variable}
    provider "etcd" {
      state_name = ${local.state.bucket == "" ? "null" : "join(\"/\", [${jsonencode(local.state_name)}, terraform.workspace])"}

      ${indent(2, read_terragrunt_config("${local.common}/units/ssh.hcl").locals.block)}
      download {
        mirror = ${local.etcd.download_mirror == "" ? "null" : jsonencode(local.etcd.download_mirror)}
      }
    }
  EOF
}
