# Settings of this CA, named like the variables of modules/etcd-ca. A copy of this directory needs its own port or hosts.
locals {
  # port = 9001
}
