# Finds the Talos clusters by their directories, so that a copied directory also gets its networks. This reads every
# cluster.hcl, so the units of a cluster use it outside their locals (see root.hcl).
locals {
  shared = merge({}, read_terragrunt_config("../clusters.hcl").locals)

  # The identity of each cluster, or null if its file is invalid.
  directory = "${get_terragrunt_dir()}/../../clusters"
  clusters = {
    for file in fileset(local.directory, "*/cluster.hcl") : dirname(file) => try({
      for name, value in read_terragrunt_config("${local.directory}/${file}").locals :
      name => value if contains(["cluster_name", "cluster_id", "network"], name)
    }, null)
  }

  # Network 100 is for everything outside the clusters.
  ids = concat([100], [for cluster in local.clusters : cluster.cluster_id if can(cluster.cluster_id)])

  # The variable `settings` of the networks and the firewall, and the part of it that all clusters share.
  identities = {
    clusters = local.clusters
    shared   = { network = lookup(local.shared, "network", {}) }
    prefixes = read_terragrunt_config("../ipv6-prefixes.hcl").locals.prefixes
    destroys = get_terraform_command() == "destroy"
  }
  settings = merge(local.identities, { shared = local.shared })
}
