# A unit passes `pattern` and its module's name to format(), so a literal % must be doubled.
locals {
  modules   = read_terragrunt_config("../modules.hcl").locals
  is_local  = local.modules.ref == ""
  directory = local.is_local ? "${get_terragrunt_dir()}/../../../modules//" : "git::${local.modules.repository}//terragrunt-examples/modules/"
  query     = local.is_local ? "" : "?ref=${local.modules.ref}"
  pattern   = "${replace(local.directory, "%", "%%")}%s${replace(local.query, "%", "%%")}"
}
