# SSH settings for the etcd hosts and, in imager mode, the build host.
locals {
  user             = get_env("TG_SSH_USER", "root")
  private_key_file = get_env("TG_SSH_PRIVATE_KEY_FILE", "~/.ssh/id_ed25519")
  known_hosts_file = get_env("TG_SSH_KNOWN_HOSTS_FILE", "~/.ssh/known_hosts")
}
