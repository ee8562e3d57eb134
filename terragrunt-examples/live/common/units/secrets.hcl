# The secrets of a Talos cluster's backups are beside those of the etcd units.
locals {
  directory = merge(
    { secrets_directory = "${get_env("HOME", "")}/.config/etcd-secrets" },
    try(read_terragrunt_config("../etcd.hcl").locals, {}),
    read_terragrunt_config("../environment.hcl").locals.overrides.etcd,
  ).secrets_directory
}
