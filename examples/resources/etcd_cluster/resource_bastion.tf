# Hosts behind a jump host

provider "etcd" {
  ssh {
    user             = "ops"
    private_key_file = "~/.ssh/id_ed25519"

    # The keys of both the jump host and the hosts are verified against the local ~/.ssh/known_hosts.
    bastion {
      host             = "203.0.113.5"
      user             = "ops"
      private_key_file = "~/.ssh/id_ed25519"
    }
  }
}
