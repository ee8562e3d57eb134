# Settings of this CA, named like the variables of modules/etcd-ca. A copy of this directory needs its own port or hosts.
locals {
  # port = 9001

  # After the first apply, copy `terragrunt output root_fingerprint`. A recovery then accepts no other root.
  # root_fingerprint = "..."
}
