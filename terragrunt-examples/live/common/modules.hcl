# Where all units get their modules.
locals {
  # A commit or tag of `repository`, such as that of the installed provider. If empty, units use the directory `modules` beside
  # this tree. Set `repository` to the URL from which you cloned the provider.
  ref        = ""
  repository = "https://git.example.com/terraform-provider-etcd.git"
}
