# The settings and the protection of the Talos clusters' units, the networks and the firewall.

locals {
  common = find_in_parent_folders("common")
  index  = read_terragrunt_config("${local.common}/units/cluster-index.hcl").locals
  file   = read_terragrunt_config("${get_terragrunt_dir()}/../cluster.hcl", { locals = {} })
  unit   = dirname(get_terragrunt_dir()) == local.common ? null : basename(dirname(get_terragrunt_dir()))
}

terraform {
  # Every unit refuses, because `run --all` destroys the secrets before the VMs. A saved plan is refused when it is created.
  before_hook "protect" {
    commands = ["plan", "apply", "destroy"]
    execute  = compact(["sh", "../settings/scripts/protect.sh", local.unit])
    if       = local.index.is_protected && local.index.destroys
  }

  before_hook "prepare" {
    commands = concat(["init", "output", "show", "state", "validate"], get_terraform_commands_that_need_vars())
    execute  = ["sh", "../settings/scripts/prepare-talos.sh"]
  }
}

# Terragrunt passes each input in an environment variable, which Linux limits to 128 KiB, and which is no place for patches.
generate "settings" {
  path              = "settings.auto.tfvars.json"
  if_exists         = "overwrite"
  disable_signature = true
  contents = jsonencode({
    settings = {
      unit      = local.unit
      own       = local.file.locals
      misplaced = try(keys(local.file.inputs), [])
      shared    = local.index.shared
      destroys  = get_terraform_command() == "destroy"
      clusters  = local.index.clusters
      prefixes  = read_terragrunt_config("${local.common}/ipv6-prefixes.hcl").locals.prefixes
    }
  })
}
