# Installer and boot image, built once for all clusters.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  versions  = read_terragrunt_config("../../common/versions.hcl").locals
  schematic = read_terragrunt_config("../../common/install-schematic.hcl").locals
  ssh       = read_terragrunt_config("../../common/units/ssh.hcl").locals
  is_imager = local.schematic.mode == "imager"

  # install_system_extensions may contain image references, in which case one list serves both modes.
  extension_images = try(local.schematic.install_system_extension_images, local.schematic.install_system_extensions)
}

terraform {
  source = format(read_terragrunt_config("../../common/units/source.hcl").locals.pattern, "talos-images")

  extra_arguments "login" {
    commands = get_terraform_commands_that_need_vars()
    env_vars = { TF_VAR_login = jsonencode({ ssh = local.ssh.settings }) }
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    ${local.ssh.variable}
    provider "etcd" {
      ${indent(2, local.ssh.block)}

      registry {
        ca_file = ${jsonencode(lookup(local.schematic, "registry_ca_file", null))}
      }
    }
  EOF
}

dependency "extension" {
  config_path = "${get_terragrunt_dir()}/../extension"
  enabled     = local.is_imager && local.schematic.build_extension

  mock_outputs = {
    extension_image = "mock-registry.invalid/talos-frr-extension:${local.schematic.extension_version}"
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = {
  talos_version      = local.versions.talos_version
  kubernetes_version = local.versions.kubernetes_version
  platform           = local.versions.talos_platform
  architecture       = local.versions.talos_architecture

  mode              = local.schematic.mode
  factory_url       = local.schematic.factory_url
  system_extensions = local.is_imager ? local.extension_images : local.schematic.install_system_extensions
  kernel_args       = local.schematic.install_kernel_args

  system_extensions_version = lookup(local.schematic, "install_system_extensions_version", null)

  # A locally built extension replaces the published one.
  custom_extensions = !local.is_imager ? [] : local.schematic.build_extension ? [dependency.extension.outputs.extension_image] : local.schematic.install_custom_extensions

  iso_name            = local.is_imager ? local.schematic.iso_name : null
  artifact_repository = local.is_imager ? local.schematic.artifact_repository : null
  builder             = local.is_imager ? { host = local.schematic.build_host } : null
  installer           = local.is_imager ? { repository = local.schematic.installer_repository, tag = local.schematic.installer_tag, platform = "metal" } : null
}
