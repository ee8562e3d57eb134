# What the units of the Talos clusters and of their networks share.
locals {
  overrides = read_terragrunt_config("../environment.hcl").locals.overrides
  proxmox   = merge(read_terragrunt_config("../proxmox.hcl").locals, local.overrides.proxmox)
  versions  = read_terragrunt_config("../versions.hcl").locals
  shared    = merge({}, read_terragrunt_config("../clusters.hcl").locals)

  # What the units read before the module has checked the settings.
  defaults = merge({ cluster_name = "", cluster_id = 0, controlplanes = 0, workers = 0, proxmox_nodes = [] }, local.shared)

  # Every unit refuses, because `run --all` destroys the secrets before the VMs. A saved plan is refused when it is created.
  is_protected    = lookup(local.overrides.clusters, "deletion_protection", true)
  arguments       = concat(get_terraform_cli_args(), [for end in ["", "_${get_terraform_command()}"] : get_env("TF_CLI_ARGS${end}", "")])
  destroys        = get_terraform_command() == "destroy" || can(regex("(^|[\\s'\"])--?destroy(=[tT1]|[\\s'\"]|$)", join(" ", local.arguments)))
  refuses_destroy = local.is_protected && local.destroys

  generating_commands = concat(["init", "output", "show", "state", "validate"], get_terraform_commands_that_need_vars())

  registry_mock = {
    talos_image_file_ids  = { for node in local.proxmox.nodes : node => "${local.proxmox.image_storage}:iso/mock-talos-image.iso" }
    talos_image_file_name = "mock-talos-image.iso"
    talos_image_id        = "mock-schematic-id"
    talos_version         = local.versions.talos_version
    kubernetes_version    = local.versions.kubernetes_version
  }

  provider = <<-EOF
    provider "proxmox" {
      endpoint = ${jsonencode(local.proxmox.endpoint)}
      insecure = ${local.proxmox.insecure}
    }
  EOF
}
