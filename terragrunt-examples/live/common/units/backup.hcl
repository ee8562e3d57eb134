# The backup schedule of a cluster with the setting backup. No other unit depends on it.

locals {
  common  = find_in_parent_folders("common")
  talos   = read_terragrunt_config("${local.common}/units/talos.hcl").locals
  ssh     = read_terragrunt_config("${local.common}/units/ssh.hcl").locals
  state   = merge(read_terragrunt_config("${local.common}/state.hcl").locals, local.talos.overrides.state)
  unit    = basename(dirname(find_in_parent_folders("cluster.hcl")))
  own     = read_terragrunt_config(find_in_parent_folders("cluster.hcl")).locals
  cluster = merge(local.talos.defaults, local.own)

  # The workflows log in as the schedule's read_only_user.
  read_only_key = get_env("TG_BACKUP_SSH_KEY_FILE", "")
  read_only_ssh = merge(local.ssh.settings, {
    user             = try(local.own.backup.read_only_user, local.talos.shared.backup.read_only_user, local.ssh.settings.user, null)
    private_key_file = local.read_only_key
  })
  login = local.read_only_key == "" ? jsonencode({ ssh = local.ssh.settings }) : jsonencode({ ssh = local.read_only_ssh, read_only = true })

  directory    = read_terragrunt_config("${local.common}/units/secrets.hcl").locals.directory
  secret_files = [for name in ["common", local.unit] : "${local.directory}/${name}.tfvars"]
  described    = [for file in local.secret_files : fileexists(file) ? file : "${file}, which does not exist"]
  secrets_hint = "Shared access keys belong in secret_access_keys of ${local.described[0]}. Other secrets belong in ${local.described[1]}."

  state_name = "${local.state.endpoint}/${local.state.bucket}/clusters/${local.unit}/backup"
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "talos-backup")

  extra_arguments "secrets" {
    commands           = get_terraform_commands_that_need_vars()
    optional_var_files = local.secret_files
    env_vars           = { ETCD_SECRETS_HINT = local.secrets_hint, TF_VAR_login = local.login }
  }

  before_hook "prepare" {
    commands = local.talos.generating_commands
    execute  = concat(["sh", "../settings/scripts/prepare-talos.sh", local.talos.refuses_destroy ? local.unit : ""], local.secret_files)
  }
}

# Inputs are passed in the environment, which is no place for the cluster's keys.
# Without mutable, Terragrunt 1.2 and later would keep this file, with its secrets, in ~/.cache for ever.
# Earlier versions reject that argument in a block, but ignore it in this form.
generate = {
  settings = {
    path              = "settings.auto.tfvars.json"
    if_exists         = "overwrite"
    disable_signature = true
    mutable           = true
    contents = jsonencode({
      settings = merge(read_terragrunt_config("${local.common}/units/cluster-index.hcl").locals.settings, { unit = local.unit, own = local.own })
      ca_key   = try(yamldecode(split("\n---\n", values(dependency.config.outputs.machine_configurations)[0])[0]).machine.ca.key, null)
      talos = {
        name           = local.cluster.cluster_name
        endpoints      = [for node in dependency.config.outputs.nodes : node.address if node.role == "controlplane"]
        ca_certificate = dependency.config.outputs.client_configuration.ca_certificate
      }

      machine_configuration = try(values(dependency.config.outputs.machine_configurations)[0], null)

      # This public certificate is issued whenever the secrets are generated or imported. A patch of a secret needs allow_identity_change.
      machine_secrets_version = sha256(jsonencode([
        dependency.config.outputs.client_configuration.client_certificate, lookup(local.cluster, "allow_identity_change", null),
      ]))
    })
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    ${local.ssh.variable}
    provider "etcd" {
      state_name = ${local.state.bucket == "" ? "null" : "join(\"/\", [${jsonencode(local.state_name)}, terraform.workspace])"}
      read_only  = try(local.login.read_only, null)

      ${indent(2, local.ssh.block)}
    }
  EOF
}

# The first backup needs etcd.
dependencies {
  paths = ["../bootstrap"]
}

dependency "config" {
  config_path = "${get_terragrunt_dir()}/../config"

  mock_outputs                            = { nodes = {}, client_configuration = { ca_certificate = "mock-ca", client_certificate = "mock-certificate" } }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}
