# An etcd cluster. The module merges common/etcd.hcl and the unit's cluster.hcl.

locals {
  common = find_in_parent_folders("common")
  unit   = basename(get_terragrunt_dir())
  shared = read_terragrunt_config("${local.common}/etcd.hcl").locals
  file   = read_terragrunt_config("${get_terragrunt_dir()}/cluster.hcl")

  clusters = sort([for file in fileset("${get_terragrunt_dir()}/..", "*/cluster.hcl") : dirname(file)])
  canary   = lookup(local.shared, "first", contains(local.clusters, "events") ? "events" : local.clusters[0])
  cluster  = merge({ ca_unit = null, issuer = null }, local.shared, local.file.locals)
  ca_unit  = coalesce(local.cluster.ca_unit, "ca")
}

terraform {
  source = format(read_terragrunt_config("${local.common}/units/source.hcl").locals.pattern, "etcd-cluster")
}

dependencies {
  paths = get_terraform_command() == "apply" && local.unit != local.canary ? ["../${local.canary}"] : []
}

dependency "ca" {
  config_path = "${get_terragrunt_dir()}/../${local.ca_unit}"

  # The module refuses an unknown name. As a dependency, it would also fail the other units.
  enabled = local.cluster.issuer == null && contains(fileset("${get_terragrunt_dir()}/..", "*/ca.hcl"), "${local.ca_unit}/ca.hcl")

  mock_outputs = {
    issuer = {
      name             = "mock-${local.ca_unit}"
      urls             = ["https://mock-ca.invalid:9000"]
      port             = 9000
      nodes            = []
      directory        = "/etc/step-ca"
      provisioner      = "etcd-provisioner"
      root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
    }
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}

inputs = {
  issuer = try(coalesce(local.cluster.issuer), dependency.ca.outputs.issuer)
  settings = merge(read_terragrunt_config("${local.common}/units/etcd-index.hcl").locals.settings, {
    unit      = local.unit
    own       = merge({}, local.file.locals)
    misplaced = try(keys(local.file.inputs), [])
  })
}
