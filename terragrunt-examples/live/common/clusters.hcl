# Defaults for all Talos clusters. Any setting of a cluster.hcl can be set here, and each cluster.hcl can override it.
locals {
  # An apply upgrades and reboots the nodes, one at a time. health_checks = false turns this default off.
  rolling_upgrades = true

  # nameservers = ["10.0.0.53"]

  # Backups of etcd, by a timer on these SSH hosts. See the provider's docs/guides/talos-backups.md.
  # backup = {
  #   nodes      = { "1" = { host = "10.0.1.20" } }
  #   recipients = ["age1..."]
  #   s3         = { bucket = "acme-etcd", region = "eu-central-1" }
  # }
  # The cluster's secrets are stored beside them, encrypted to another key.
  # secrets_recipients = ["age1..."]
}
