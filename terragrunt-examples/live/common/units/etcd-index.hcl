# Finds the etcd units by their directories. An invalid file fails only its own unit. This reads the file of every
# unit, so a unit uses it outside its locals (see root.hcl).
locals {
  overrides = read_terragrunt_config("../environment.hcl").locals.overrides
  directory = "${get_terragrunt_dir()}/../../etcd"
  units = {
    for kind in ["ca", "cluster"] : kind => {
      for file in fileset(local.directory, "*/${kind}.hcl") : dirname(file) => {
        for name, value in try(merge({}, read_terragrunt_config("${local.directory}/${file}").locals), {}) :
        name => value if contains(["name", "nodes"], name) || endswith(name, "port")
      }
    }
  }

  # The part of the modules' variable `settings` that is the same for all units.
  settings = {
    shared    = read_terragrunt_config("../etcd.hcl").locals
    overrides = local.overrides.etcd
    clusters  = local.units.cluster
    cas       = local.units.ca
  }
}
