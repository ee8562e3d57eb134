# SSH settings for the etcd hosts, the backup hosts of Talos clusters and, in imager mode, the build host. They are those of
# the provider's ssh block, except for its secrets.
locals {
  user             = "root"
  private_key_file = "~/.ssh/id_ed25519"
  known_hosts_file = "~/.ssh/known_hosts"

  # bastion = { host = "bastion.example.org", user = "jump" }
}
