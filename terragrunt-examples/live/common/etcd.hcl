# Defaults for all etcd clusters, named like the variables of modules/etcd-cluster. Each cluster.hcl can override them.
locals {
  # A node's key is permanent. To replace a host, change its address and keep its key.
  # Its zone is what fails together. The CA and all clusters get it from here.
  nodes = {
    "1" = { host = "10.0.1.10", zone = "rack-a" }
    "2" = { host = "10.0.1.11", zone = "rack-b" }
    "3" = { host = "10.0.1.12", zone = "rack-c" }
  }

  # For the clusters that set no version of their own.
  # etcd_version = "3.7.5"

  # The CA runs on the first node, with a standby on the second, in another zone. ca_nodes gives it other hosts.
  # ca_active_node = "2"

  # Backups are kept for 7 days, and then as 30 daily, 8 weekly and 12 monthly ones. See etcd/README.md.
  # backup = {
  #   recipients = ["age1..."]
  #   s3         = { bucket = "acme-etcd", region = "eu-central-1" }
  # }

  # Without a bucket, they are stored here. `kubeadm reset` empties /var/lib/etcd, so keep them outside it.
  backup_directory = "/var/backups/etcd"

  # The CA's keys go to the same bucket, encrypted for other recipients.
  # ca_backup = { recipients = ["age1..."] }

  # Secrets are not stored in the state. Increase this number when one of them changes.
  secrets_version = 1

  # The canary is applied first, and the other clusters only if it succeeds.
  # first = "events"

  # The user of the nightly drift job, who must exist on every host. See "GitHub workflows" in README.md.
  # read_only_user = "drift"
}
