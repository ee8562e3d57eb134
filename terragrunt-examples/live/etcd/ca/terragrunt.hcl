include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "etcd" {
  path = find_in_parent_folders("common/units/etcd.hcl")
}

terraform {
  source = format(read_terragrunt_config("../../common/units/source.hcl").locals.pattern, "etcd-ca")
}

inputs = {
  settings = merge(read_terragrunt_config("../../common/units/etcd-index.hcl").locals.settings, {
    unit      = basename(get_terragrunt_dir())
    own       = merge({}, read_terragrunt_config("ca.hcl").locals)
    misplaced = try(keys(read_terragrunt_config("ca.hcl").inputs), [])
  })
}
