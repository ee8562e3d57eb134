# Defaults for all etcd clusters. Any setting of a cluster.hcl can be set here, and each cluster.hcl can override it.
locals {
  # Node keys are a permanent part of unit names and paths. Append new hosts, and never renumber existing ones.
  addresses = split(",", get_env("ETCD_HOSTS", "10.0.1.10,10.0.1.11,10.0.1.12"))
  nodes     = { for i, address in local.addresses : tostring(i + 1) => { host = address } }

  # The CA runs on the first host, with a standby on the second.
  ca_addresses   = split(",", get_env("ETCD_CA_HOSTS", join(",", slice(local.addresses, 0, min(2, length(local.addresses))))))
  ca_nodes       = { for i, address in local.ca_addresses : tostring(i + 1) => { host = address } }
  ca_active_node = get_env("ETCD_CA_ACTIVE_NODE", "1")

  # The canary: this cluster is applied first, and the others follow only if it succeeds.
  first = contains(keys(local.clusters), "events") ? "events" : try(keys(local.clusters)[0], "")

  # The user of the nightly drift job, who must exist on every host. See "GitHub workflows" in README.md.
  # read_only_user = "drift"

  # Directory or URL of the release archives. If empty, they are downloaded from upstream.
  download_mirror = get_env("ETCD_DOWNLOAD_MIRROR", "")

  is_on = read_terragrunt_config("${get_terragrunt_dir()}/switches.hcl").locals.is_on

  # These settings control a destroy, and must be applied before it. See etcd/README.md.
  deletion = {
    deletion_protection = local.is_on.ETCD_PROTECTED
    forget_unreachable  = local.is_on.ETCD_FORGET_UNREACHABLE
    delete_data         = local.is_on.ETCD_DELETE_DATA
  }

  # Backups require age recipients or a KMS key. Without a bucket, each host stores its backups locally, and they are lost with the host.
  # etcd/README.md describes the variables.
  recipients    = compact(split(",", get_env("ETCD_BACKUP_RECIPIENTS", "")))
  ca_recipients = compact(split(",", get_env("ETCD_CA_BACKUP_RECIPIENTS", "")))
  kms_key       = get_env("ETCD_BACKUP_KMS_KEY_ID", "")
  ca_kms_key    = get_env("ETCD_CA_BACKUP_KMS_KEY_ID", "")
  bucket        = get_env("ETCD_BACKUP_BUCKET", "")
  endpoint      = get_env("ETCD_BACKUP_ENDPOINT", "")
  has_bucket    = local.bucket != ""
  s3 = { for name, value in {
    bucket         = local.bucket
    endpoint       = local.endpoint
    region         = get_env("AWS_REGION", local.endpoint == "" ? "eu-central-1" : "")
    prefix         = get_env("ETCD_BACKUP_PREFIX", "")
    ca_certificate = get_env("ETCD_BACKUP_CA_CERTIFICATE", "")
  } : name => value if value != "" }

  # Access keys by the block that uses them. Without one, a block uses the key in s3, or else the host's instance role.
  key_variables = {
    s3  = "ETCD_BACKUP", retention = "ETCD_RETENTION", rehearsal = "ETCD_RESTORE_TEST"
    kms = "ETCD_BACKUP_KMS", rehearsal_kms = "ETCD_RESTORE_TEST_KMS", restore_kms = "ETCD_RESTORE_KMS"
  }
  key_ids = { for block, prefix in local.key_variables : block => try(coalesce(get_env("${prefix}_ACCESS_KEY_ID", "")), null) }

  # KMS does not know the access key of a bucket outside AWS. An empty kms_credentials selects the instance role instead.
  is_outside_aws = local.endpoint != "" && !strcontains(local.endpoint, ".amazonaws.com")
  kms_endpoint   = { for url in compact([get_env("ETCD_BACKUP_KMS_ENDPOINT", "")]) : "kms_endpoint" => url }
  kms_credentials = {
    for use in ["kms", "rehearsal_kms", "restore_kms"] :
    use => local.key_ids[use] != null || (use == "kms" && local.is_outside_aws) ? { kms_credentials = { access_key_id = local.key_ids[use] } } : {}
  }
  restore_kms = merge(local.kms_endpoint, local.kms_credentials.restore_kms)

  # Each unit reads its secrets from UNIT.tfvars in this directory. Terragrunt would export inputs to the environment.
  secrets_directory = get_env("ETCD_SECRETS_DIRECTORY", "${get_env("HOME", "")}/.config/etcd-secrets")

  # Secrets are not stored in the state. Increase this number when one of them changes.
  secrets_version = 1

  # Uses indexes, because a conditional would convert both values to one type.
  has_backups   = length(local.recipients) > 0 || local.kms_key != ""
  encryption    = [{ recipients = local.recipients }, merge({ kms_key_id = local.kms_key }, local.kms_endpoint)][local.kms_key == "" ? 0 : 1]
  ca_encryption = [{ recipients = local.ca_recipients }, merge({ kms_key_id = local.ca_kms_key }, local.kms_endpoint)][local.ca_kms_key == "" ? 0 : 1]

  backup = !local.has_backups ? null : merge(local.encryption, local.kms_key == "" ? {} : local.kms_credentials.kms, {
    compression = "zstd"
    directory   = local.has_bucket ? null : "/var/lib/etcd/backups"
    s3          = local.has_bucket ? merge(local.s3, { access_key_id = local.key_ids.s3 }) : null
    retention = {
      node          = local.has_bucket ? keys(local.nodes)[0] : null
      access_key_id = local.key_ids.retention
      days          = 7
      daily         = 30
      weekly        = 8
      monthly       = 12
    }
    point_in_time_recovery = local.has_bucket ? { interval = "1m" } : null
    rehearsal = !local.is_on.ETCD_RESTORE_TEST ? null : merge(local.kms_credentials.rehearsal_kms, {
      node          = reverse(keys(local.nodes))[0]
      schedule      = "Sun 04:00"
      access_key_id = local.key_ids.rehearsal
    })
  })

  final_snapshot = local.has_bucket && local.has_backups ? merge(local.encryption, { compression = "zstd", s3 = local.s3 }) : null

  # Whoever can decrypt the CA's keys can access every cluster, so they have their own recipients or KMS key.
  ca_backup = length(local.ca_recipients) == 0 && local.ca_kms_key == "" ? null : merge(local.ca_encryption, local.ca_kms_key == "" ? {} : local.kms_credentials.kms, {
    compression     = "zstd"
    s3              = local.has_bucket ? merge(local.s3, { access_key_id = local.key_ids.s3 }) : null
    secrets_version = local.key_ids.s3 == null && (local.ca_kms_key == "" || local.key_ids.kms == null) ? null : local.secrets_version
  })

  # An invalid cluster.hcl fails only its own unit.
  directory = "${get_terragrunt_dir()}/../etcd"
  clusters  = { for file in fileset(local.directory, "*/cluster.hcl") : dirname(file) => try(merge({}, read_terragrunt_config("${local.directory}/${file}").locals), {}) }

  # The CAs by unit. Each copy of etcd/ca has its own name, and an instance that separates its files and service from the others.
  cas = {
    for unit, own in { for file in fileset(local.directory, "*/ca.hcl") : dirname(file) => try(merge({}, read_terragrunt_config("${local.directory}/${file}").locals), {}) } :
    unit => merge({
      name        = unit == "ca" ? "main" : unit
      nodes       = local.ca_nodes
      active_node = try(keys(own.nodes)[0], local.ca_active_node)
    }, unit == "ca" ? {} : { instance = unit }, own)
  }
}
