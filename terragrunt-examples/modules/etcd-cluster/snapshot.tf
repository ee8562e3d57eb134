variable "snapshot" {
  description = "Arguments and blocks of etcd_snapshot. Changing triggers takes a new snapshot. compression defaults to zstd. If null, an apply takes no snapshot."
  type        = any
  default     = null
  validation {
    condition     = try(length(setsubtract(keys(var.snapshot), local.keys["snapshot"])) == 0, var.snapshot == null)
    error_message = "snapshot must be an object with only these keys: ${join(", ", local.keys["snapshot"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.snapshot), local.keys["snapshot"]))}.", "")}"
  }
  validation {
    condition     = try(length(setsubtract(keys(var.snapshot.s3), local.keys["snapshot.s3"])) == 0, try(var.snapshot.s3, null) == null)
    error_message = "snapshot.s3 must be an object with only these keys: ${join(", ", local.keys["snapshot.s3"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.snapshot.s3), local.keys["snapshot.s3"]))}.", "")} Set its secrets in snapshot_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.snapshot.kms_credentials), local.keys["snapshot.kms_credentials"])) == 0, try(var.snapshot.kms_credentials, null) == null)
    error_message = "snapshot.kms_credentials must be an object with only these keys: ${join(", ", local.keys["snapshot.kms_credentials"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.snapshot.kms_credentials), local.keys["snapshot.kms_credentials"]))}.", "")} Set its secrets in snapshot_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.snapshot.passphrase), local.keys["snapshot.passphrase"])) == 0, try(var.snapshot.passphrase, null) == null)
    error_message = "snapshot.passphrase must be an empty object. Set its secrets in snapshot_secrets."
  }
}

variable "snapshot_secrets" {
  description = "The write-only arguments of snapshot by path, such as \"s3.secret_access_key\"."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.snapshot_secrets), local.keys["snapshot_secrets"])) == 0
    error_message = "snapshot_secrets supports only these keys: ${join(", ", local.keys["snapshot_secrets"])}."
  }
  validation {
    condition     = alltrue([for path in keys(var.snapshot_secrets) : try(var.snapshot[split(".", path)[0]] != null, false)])
    error_message = "snapshot_secrets has a secret for a block that snapshot lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}

resource "etcd_snapshot" "this" {
  count = var.snapshot == null ? 0 : 1

  cluster      = etcd_cluster.this.cluster
  triggers     = try(var.snapshot.triggers, null)
  nodes        = try(var.snapshot.nodes, null)
  recipients   = try(var.snapshot.recipients, null)
  kms_key_id   = try(coalesce(var.snapshot.kms_key_id), can(var.snapshot.recipients[0]) || can(keys(var.snapshot.passphrase)) ? null : one(etcd_backup_key.this[*].arn))
  kms_region   = try(var.snapshot.kms_region, null)
  kms_endpoint = try(var.snapshot.kms_endpoint, null)
  compression  = try(coalesce(var.snapshot.compression), "zstd")
  directory    = try(var.snapshot.directory, null)
  node         = try(var.snapshot.node, null)

  dynamic "s3" {
    for_each = try(var.snapshot.s3[*], [])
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
    for_each = try(var.snapshot.kms_credentials[*], [])
    content {
      access_key_id     = try(kms_credentials.value.access_key_id, null)
      secret_access_key = lookup(var.snapshot_secrets, "kms_credentials.secret_access_key", null)
    }
  }

  dynamic "passphrase" {
    for_each = try(var.snapshot.passphrase[*], [])
    content {
      value = lookup(var.snapshot_secrets, "passphrase.value", null)
    }
  }

  # The snapshot then contains the users and roles.
  depends_on = [etcd_rbac.this]
}
