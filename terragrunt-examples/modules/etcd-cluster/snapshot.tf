variable "snapshot" {
  description = "Arguments and blocks of etcd_snapshot. Changing triggers takes a new snapshot. compression defaults to zstd. If null, an apply takes no snapshot."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ snapshot = var.snapshot }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ snapshot = var.snapshot }, local.blocks))
  }
}

variable "snapshot_secrets" {
  description = "The write-only arguments of snapshot by path, such as \"s3.secret_access_key\"."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.snapshot_secrets), local.secrets.snapshot)) == 0
    error_message = "snapshot_secrets supports only these keys: ${join(", ", local.secrets.snapshot)}."
  }
  validation {
    condition     = alltrue([for path in keys(var.snapshot_secrets) : try(local.snapshot[split(".", path)[0]] != null, false)])
    error_message = "snapshot_secrets has a secret for a block that snapshot lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}

resource "etcd_snapshot" "this" {
  count = local.snapshot == null ? 0 : 1

  cluster      = etcd_cluster.this.cluster
  triggers     = try(local.snapshot.triggers, null)
  nodes        = try(local.snapshot.nodes, null)
  recipients   = try(local.snapshot.recipients, null)
  kms_key_id   = try(coalesce(local.snapshot.kms_key_id), can(local.snapshot.recipients[0]) || can(keys(local.snapshot.passphrase)) ? null : one(etcd_backup_key.this[*].arn))
  kms_region   = try(local.snapshot.kms_region, null)
  kms_endpoint = try(local.snapshot.kms_endpoint, null)
  compression  = try(coalesce(local.snapshot.compression), "zstd")
  directory    = try(local.snapshot.directory, null)
  node         = try(local.snapshot.node, null)

  dynamic "s3" {
    for_each = try(local.snapshot.s3[*], [])
    content {
      bucket                 = s3.value.bucket
      prefix                 = try(s3.value.prefix, null)
      region                 = try(s3.value.region, null)
      endpoint               = try(s3.value.endpoint, null)
      path_style             = try(s3.value.path_style, null)
      ca_certificate         = try(s3.value.ca_certificate, null)
      server_side_encryption = try(s3.value.server_side_encryption, null)
      sse_kms_key_id         = try(s3.value.sse_kms_key_id, null)
      access_key_id          = try(s3.value.access_key_id, null)
      secret_access_key      = lookup(var.snapshot_secrets, "s3.secret_access_key", null)
    }
  }

  dynamic "kms_credentials" {
    for_each = try(local.snapshot.kms_credentials[*], [])
    content {
      access_key_id     = try(kms_credentials.value.access_key_id, null)
      secret_access_key = lookup(var.snapshot_secrets, "kms_credentials.secret_access_key", null)
    }
  }

  dynamic "passphrase" {
    for_each = try(local.snapshot.passphrase[*], [])
    content {
      value = lookup(var.snapshot_secrets, "passphrase.value", null)
    }
  }

  # The snapshot then contains the users and roles.
  depends_on = [etcd_rbac.this]
}
