# Defaults for all Talos clusters. Any setting of a cluster.hcl can be set here, and each cluster.hcl can override it.
locals {
  # nameservers = ["10.0.0.53"]
}
