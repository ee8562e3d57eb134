# SSH settings for the etcd hosts and, in imager mode, the build host.
locals {
  user             = "root"
  private_key_file = "~/.ssh/id_ed25519"
  known_hosts_file = "~/.ssh/known_hosts"
}
