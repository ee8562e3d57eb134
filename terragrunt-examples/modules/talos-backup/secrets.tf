# A snapshot restores nothing without the cluster's keys. They give full control of the cluster, so they have their own recipients.

variable "secrets_recipients" {
  description = "The age public keys to which the cluster's secrets are encrypted. If empty, the secrets are not stored, and every plan warns. The units of the tree refuse that."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "machine_configuration" {
  description = "The configuration of a control plane, which has the cluster's secrets."
  type        = string
  default     = null
  ephemeral   = true
  sensitive   = true
}

variable "machine_secrets_version" {
  description = "Any text that changes with the cluster's secrets, such as the checksum of client_configuration.client_certificate. Required with secrets_recipients."
  type        = string
  default     = null
}

locals {
  secrets_recipients = concat(var.secrets_recipients, try(flatten(module.settings[0].variables.secrets_recipients[*]), []))
  stores_secrets     = local.backup != null && length(local.secrets_recipients) > 0

  # An entry may be a file with comments.
  shared_recipients = setintersection(
    regexall("age1[0-9a-z]+", try(join(" ", local.secrets_recipients), "")),
    regexall("age1[0-9a-z]+", try(join(" ", local.backup.recipients), "")),
  )

  # The format of `talosctl gen secrets`, which talos_machine_secrets imports.
  configuration = try(yamldecode(split("\n---\n", var.machine_configuration)[0]), null)
  bundle = try(yamlencode({
    cluster    = { id = local.configuration.cluster.id, secret = local.configuration.cluster.secret }
    trustdinfo = { token = local.configuration.machine.token }
    secrets = {
      bootstraptoken            = local.configuration.cluster.token
      aescbcencryptionsecret    = lookup(local.configuration.cluster, "aescbcEncryptionSecret", "")
      secretboxencryptionsecret = lookup(local.configuration.cluster, "secretboxEncryptionSecret", "")
    }
    certs = {
      os                = local.configuration.machine.ca
      etcd              = local.configuration.cluster.etcd.ca
      k8s               = local.configuration.cluster.ca
      k8saggregator     = local.configuration.cluster.aggregatorCA
      k8sserviceaccount = local.configuration.cluster.serviceAccount
    }
  }), null)
}

resource "etcd_secrets_backup" "this" {
  count = local.stores_secrets ? 1 : 0

  name            = var.talos.name
  recipients      = local.secrets_recipients
  content         = local.bundle
  content_version = var.machine_secrets_version

  dynamic "s3" {
    for_each = try(local.backup.s3[*], [])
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
      secret_access_key      = lookup(var.backup_secrets, "s3.secret_access_key", try(var.secret_access_keys[s3.value.access_key_id], null))
    }
  }

  depends_on = [module.no_mocks]

  lifecycle {
    precondition {
      condition     = length(local.shared_recipients) == 0
      error_message = "secrets_recipients and backup.recipients have a key in common, so an identity that restores data could administer the cluster. Generate another key pair for secrets_recipients with age-keygen."
    }
    precondition {
      condition     = var.machine_secrets_version != null
      error_message = "secrets_recipients needs machine_configuration and machine_secrets_version. Update a Terragrunt tree as the changelog describes."
    }
  }
}

check "backups_restore_alone" {
  assert {
    condition     = local.backup == null || local.stores_secrets
    error_message = "The backups of ${var.talos.name} lack the cluster's secrets, and restore nothing if the state is lost. Set secrets_recipients, as described in the provider's docs/guides/talos-backups.md."
  }
}

output "secrets_location" {
  description = "Where the cluster's current secrets are stored."
  value       = one(etcd_secrets_backup.this[*].location)
}
