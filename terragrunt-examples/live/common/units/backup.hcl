# The backup schedule of a cluster with the setting backup. No other unit depends on it.

locals {
  common  = find_in_parent_folders("common")
  index   = read_terragrunt_config("${local.common}/units/cluster-index.hcl").locals
  ssh     = merge(read_terragrunt_config("${local.common}/ssh.hcl").locals, local.index.overrides.ssh)
  state   = merge(read_terragrunt_config("${local.common}/state.hcl").locals, local.index.overrides.state)
  unit    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  cluster = merge(local.index.defaults, local.own)

  # The workflows log in as the schedule's read_only_user.
  read_only_key = get_env("TG_BACKUP_SSH_KEY_FILE", "")
  login = merge(local.ssh, local.read_only_key == "" ? {} : {
    user             = try(local.own.backup.read_only_user, local.index.shared.backup.read_only_user, local.ssh.user)
    private_key_file = local.read_only_key
  })

  secrets_file = "${local.index.secrets_directory}/${local.unit}.tfvars"
  state_name   = "${local.state.endpoint}/${local.state.bucket}/clusters/${local.unit}/backup"
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "talos-backup")

  extra_arguments "secrets" {
    commands           = get_terraform_commands_that_need_vars()
    optional_var_files = [local.secrets_file]
  }

  before_hook "prepare" {
    commands = local.index.generating_commands
    execute  = ["sh", "../settings/scripts/prepare-talos.sh", local.index.refuses_destroy ? local.unit : "", local.secrets_file]
  }
}

# Inputs are passed in the environment, which is no place for the CA's key.
generate "settings" {
  path              = "settings.auto.tfvars.json"
  if_exists         = "overwrite"
  disable_signature = true
  contents = jsonencode({
    settings = merge(local.index.settings, { unit = local.unit, own = local.own })
    ca_key   = try(yamldecode(split("\n---\n", values(dependency.config.outputs.machine_configurations)[0])[0]).machine.ca.key, null)
    talos = {
      name           = local.cluster.cluster_name
      endpoints      = [for node in dependency.config.outputs.nodes : node.address if node.role == "controlplane"]
      ca_certificate = dependency.config.outputs.client_configuration.ca_certificate
    }
  })
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    provider "etcd" {
      state_name = ${local.state.bucket == "" ? "null" : "join(\"/\", [${jsonencode(local.state_name)}, terraform.workspace])"}
      read_only  = ${local.read_only_key == "" ? "null" : "true"}

      ssh {
        user             = ${jsonencode(local.login.user)}
        private_key_file = ${jsonencode(local.login.private_key_file)}
        known_hosts_file = ${jsonencode(local.login.known_hosts_file)}
      }
    }
  EOF
}

# The first backup needs etcd.
dependencies {
  paths = ["../bootstrap"]
}

dependency "config" {
  config_path = "${get_terragrunt_dir()}/../config"

  mock_outputs                            = { nodes = {}, client_configuration = { ca_certificate = "mock-ca" } }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}
