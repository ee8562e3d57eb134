# The root module that snapshot.sh applies, with the variables of talos-backup.

terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

variable "machine_configuration" {
  description = "That of a control plane."
  type        = string
  ephemeral   = true
  sensitive   = true
}

locals {
  mistakes = provider::etcd::argument_errors({ backup = var.backup }, { backup = { block = "etcd_backup_schedule" } })
}

resource "etcd_snapshot" "this" {
  recipients   = try(var.backup.recipients, null)
  kms_key_id   = try(var.backup.kms_key_id, null)
  kms_region   = try(var.backup.kms_region, null)
  kms_endpoint = try(var.backup.kms_endpoint, null)
  compression  = try(var.backup.compression, "zstd")

  talos {
    name           = var.talos.name
    endpoints      = var.talos.endpoints
    ca_certificate = var.talos.ca_certificate
    ca_key         = yamldecode(split("\n---\n", var.machine_configuration)[0]).machine.ca.key
  }

  dynamic "s3" {
    for_each = try(var.backup.s3[*], [])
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

  dynamic "kms_credentials" {
    for_each = try(var.backup.kms_credentials[*], [])
    content {
      access_key_id     = try(kms_credentials.value.access_key_id, null)
      secret_access_key = lookup(var.backup_secrets, "kms_credentials.secret_access_key", try(var.secret_access_keys[kms_credentials.value.access_key_id], null))
    }
  }

  dynamic "passphrase" {
    for_each = try(var.backup.passphrase[*], [])
    content {
      value = lookup(var.backup_secrets, "passphrase.value", null)
    }
  }

  lifecycle {
    precondition {
      condition     = local.mistakes == ""
      error_message = local.mistakes
    }
  }
}

output "location" {
  value = etcd_snapshot.this.location
}
