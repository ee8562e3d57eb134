# Defaults for all etcd clusters. Each cluster.hcl can override them.
locals {
  # Node keys are a permanent part of unit names and paths. Append new hosts, and never renumber existing ones.
  addresses = split(",", get_env("ETCD_HOSTS", "10.0.1.10,10.0.1.11,10.0.1.12"))
  nodes     = { for i, address in local.addresses : tostring(i + 1) => { host = address } }
  ca_nodes  = { "1" = local.nodes["1"] }

  # The canary: this cluster is applied first, and the others follow only if it succeeds.
  first = contains(keys(local.clusters), "events") ? "events" : try(keys(local.clusters)[0], "")

  # Directory or URL of the release archives. If empty, they are downloaded from upstream.
  download_mirror = get_env("ETCD_DOWNLOAD_MIRROR", "")

  # These settings control a destroy, and must be applied before it. See etcd/README.md.
  deletion = {
    deletion_protection = get_env("ETCD_PROTECTED", "true") == "true"
    forget_unreachable  = get_env("ETCD_FORGET_UNREACHABLE", "false") == "true"
    delete_data         = get_env("ETCD_DELETE_DATA", "false") == "true"
  }

  # Backups require a comma-separated list of age recipients. Without a bucket, each host stores its backups locally, and
  # they are lost with the host.
  recipients = compact(split(",", get_env("ETCD_BACKUP_RECIPIENTS", "")))
  bucket     = get_env("ETCD_BACKUP_BUCKET", "")
  backup = length(local.recipients) == 0 ? null : merge(
    { recipients = local.recipients },
    local.bucket == "" ? { directory = "/var/lib/etcd/backups" } : {},
    local.bucket == "" ? {} : { s3 = { bucket = local.bucket, region = get_env("AWS_REGION", "eu-central-1") } },
  )

  # The listen addresses of each unit. Hosts cannot detect a port conflict between two clusters that do not exist yet, so the
  # layout checks for it.
  directory = "${get_terragrunt_dir()}/../etcd"
  clusters  = { for file in fileset(local.directory, "*/cluster.hcl") : dirname(file) => try(read_terragrunt_config("${local.directory}/${file}").locals, {}) }
  listens = merge({ ca = [for node in local.ca_nodes : "${node.host}:9000"] }, {
    for name, cluster in local.clusters : name => [
      for pair in setproduct(
        [for node in lookup(cluster, "nodes", local.nodes) : node.host],
        compact([lookup(cluster, "client_port", 2379), lookup(cluster, "peer_port", 2380), lookup(cluster, "metrics_port", "")]),
      ) : join(":", pair)
    ]
  })
}
