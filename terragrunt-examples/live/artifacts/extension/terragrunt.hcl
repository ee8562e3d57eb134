# Builds the FRR extension. To enable this unit, set build_extension in common/install-schematic.hcl.
include "root" {
  path = find_in_parent_folders("root.hcl")
}

locals {
  versions  = read_terragrunt_config("../../common/versions.hcl").locals
  schematic = read_terragrunt_config("../../common/install-schematic.hcl").locals
}

exclude {
  if      = !local.schematic.build_extension
  actions = ["all"]
}

terraform {
  source = format(read_terragrunt_config("../../common/units/source.hcl").locals.pattern, "talos-extension")
}

inputs = {
  repository        = local.schematic.extension_repository
  extension_version = local.schematic.extension_version
  architecture      = local.versions.talos_architecture
  engine            = lookup(local.schematic, "container_engine", "docker")
}
