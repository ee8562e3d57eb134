# Where all units get their modules.
locals {
  # A commit or tag of `repository`, such as that of the installed provider. If empty, units use the directory `modules` beside
  # this tree. Set `repository` to the URL from which you cloned the provider.
  ref        = ""
  repository = "https://git.example.com/terraform-provider-etcd.git"

  # A unit passes this and its module's name to format(), so a literal % must be doubled.
  directory = local.ref == "" ? "${dirname(get_terragrunt_dir())}/../modules//" : "git::${local.repository}//terragrunt-examples/modules/"
  source    = "${replace(local.directory, "%", "%%")}%s${local.ref == "" ? "" : "?ref=${replace(local.ref, "%", "%%")}"}"
}
