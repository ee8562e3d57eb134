# A bucket and a key imply the rest: retention, point-in-time recovery, a final snapshot, and the source of a restore.

# What common/etcd.hcl configures.
locals {
  encryptions = ["recipients", "kms_key_id", "passphrase"]
  kms_names   = ["kms_endpoint", "kms_credentials"]

  literal    = merge(local.shared.backup, {})
  written    = { for name, value in local.literal : name => value if value != null }
  ca_written = merge(local.shared.ca_backup, {})

  # AWS_REGION may be exported for the state, so it only supplies a missing region.
  bucket         = merge(try({ region = local.given.overrides["backup.s3.region"] }, null), try(local.literal.s3, null))
  has_bucket     = can(local.written.s3)
  s3             = local.has_bucket ? local.bucket : null
  is_outside_aws = try(!strcontains(local.bucket.endpoint, ".amazonaws.com"), false)

  # KMS does not know the access key of a bucket outside AWS. Empty credentials select the instance role instead.
  kms_access = merge(
    local.is_outside_aws ? { kms_credentials = { access_key_id = null } } : null,
    { for name, value in local.written : name => value if contains(local.kms_names, name) },
  )
}

# What all clusters inherit. The first host deletes expired backups, and the last one runs restore tests.
locals {
  own_keys   = try(keys(local.own.nodes), [])
  candidates = coalescelist(sort(setintersection(local.shared_keys, local.own_keys)), local.own_keys, local.shared_keys, ["1"])

  retention = try(local.literal.retention == null, false) ? null : merge(
    { node = local.has_bucket ? local.candidates[0] : null, days = 7, daily = 30, weekly = 8, monthly = 12 },
    try(local.literal.retention, null),
  )

  has_rehearsal = try(local.written.rehearsal != false, false)
  rehearsal = !local.has_rehearsal ? null : merge(
    { node = reverse(local.candidates)[0], schedule = "Sun 04:00" },
    try(local.literal.rehearsal, null),
  )

  key = { for name, value in local.written : name => value if contains(["recipients", "kms_key_id"], name) }
  cluster_backup = local.shared.backup == null ? null : merge(
    { compression = "zstd", directory = local.has_bucket ? null : local.shared.backup_directory },
    local.has_bucket ? { point_in_time_recovery = { interval = "1m" } } : null,
    local.literal, can(local.key.kms_key_id) ? local.kms_access : null,
    { s3 = local.s3, retention = local.retention, rehearsal = local.rehearsal },
  )
  final_snapshot = !local.has_bucket || length(local.key) == 0 ? null : merge(
    local.key,
    { for name in ["kms_endpoint", "kms_region"] : name => try(local.cluster_backup[name], null) },
    { compression = "zstd", s3 = { for name, value in local.s3 : name => value if name != "access_key_id" } },
  )

  # Whoever can decrypt the CA's keys can access every cluster, so only the bucket is shared.
  ca_backup = length(local.ca_written) == 0 ? null : merge(
    { compression = "zstd", s3 = local.s3 }, can(local.ca_written.kms_key_id) ? local.kms_access : null, local.ca_written,
    can(local.ca_written.s3.bucket) ? null : try({ s3 = merge(local.s3, coalesce(local.ca_written.s3)) }, null),
  )

  shared_backup = { cluster = local.cluster_backup, ca = local.ca_backup }[var.kind]
}

# This unit's backups. Its own encryption replaces the shared one.
locals {
  own_encryption = [for name in local.encryptions : name if try(local.own.backup[name] != null, false)]
  superseded     = concat(local.encryptions, contains(local.own_encryption, "kms_key_id") ? [] : concat(local.kms_names, ["kms_region"]))
  inherited_backup = local.shared_backup == null ? null : {
    for name, value in local.shared_backup : name => value if length(local.own_encryption) == 0 || !contains(local.superseded, name)
  }

  blocks     = { for name, value in try(local.merged.backup, {}) : name => value if value != null }
  has_key    = can(local.merged.backup_key) || anytrue([for name in local.encryptions : can(local.merged.backup[name])])
  has_backup = can(local.merged.backup) && (local.has_key || local.is_ca)

  # The provider requires a secrets_version with secrets, and rejects one without.
  has_secrets = anytrue(flatten([
    for name, block in local.blocks : [
      contains(["passphrase", "ping", "proxy"], name),
      name == "rehearsal" && can(local.blocks.recipients),
      try(block.access_key_id != null, false),
      try(block.kms_credentials.access_key_id != null, false),
    ]
  ]))
  backup = local.has_backup ? merge({ secrets_version = local.has_secrets ? local.shared.secrets_version : null }, local.merged.backup) : null
}

# A restore reads the unit's bucket with the controller's credentials.
locals {
  upload_names = ["access_key_id", "server_side_encryption", "sse_kms_key_id"]
  restore_s3   = try({ for name, value in local.backup.s3 : name => value if !contains(local.upload_names, name) }, null)

  # Without a trigger, this affects only a cluster that is not in the state or has only new hosts.
  nodes = try(local.merged.nodes, {})
  recovery = !local.shared.restore_lost || (local.is_ca && local.restore_s3 == null) ? null : merge({ from = "latest" }, local.is_ca ? null : {
    gone_nodes       = keys(local.nodes)
    confirm_recovery = join(", ", [for node in local.nodes : try("${node.host} (${node.machine})", node.host)])
  })
  request = try(local.own.restore, local.inherited.restore, local.recovery)

  # Matches a backup's path in the cluster's folder, its key and its URL, but not a path that starts with /, . or ~.
  is_in_bucket = can(regex("^(latest$|s3://|([^/.~][^/]*/)*[0-9]{4}/)", local.request.from))
  restore = local.request == null ? null : merge(
    { s3 = local.is_in_bucket ? local.restore_s3 : null, kms_endpoint = try(local.written.kms_endpoint, null) },
    local.shared.restore_kms, local.request,
  )
}

locals {
  shared_backup_name = local.is_ca ? "ca_backup" : "backup"
}

check "backups" {
  assert {
    condition     = local.has_backup || try(local.own.backup == null, false)
    error_message = "etcd/${local.unit} has no backups. Set ${local.shared_backup_name}.recipients or ${local.shared_backup_name}.kms_key_id in common/etcd.hcl."
  }
}
