# Where all units get their modules.
locals {
  # A tag of the repository, such as the release of the installed provider. If empty, units use the directory `modules` beside
  # this tree.
  ref        = ""
  repository = "https://github.com/etcd-fleet/terraform-provider-etcd.git"

  # A unit passes this and its module's name to format(), so a literal % must be doubled.
  directory = local.ref == "" ? "${dirname(get_terragrunt_dir())}/../modules//" : "git::${local.repository}//terragrunt-examples/modules/"
  source    = "${replace(local.directory, "%", "%%")}%s${local.ref == "" ? "" : "?ref=${replace(local.ref, "%", "%%")}"}"
}
