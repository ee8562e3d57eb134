# The restore and final_snapshot blocks of the cluster in main.tf.

variable "restore" {
  description = "Arguments and blocks of the cluster's restore block. Without s3.access_key_id, the AWS credential chain is used."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ restore = var.restore }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ restore = var.restore }, local.blocks))
  }
}

variable "restore_identity" {
  description = "The age private key that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "restore_passphrase" {
  description = "The passphrase that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "restore_secrets" {
  description = "The write-only arguments of restore by path, such as \"s3.secret_access_key\"."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.restore_secrets), local.secrets.restore)) == 0
    error_message = "restore_secrets supports only these keys: ${join(", ", local.secrets.restore)}."
  }
  validation {
    condition = alltrue([
      for path in keys(var.restore_secrets) : try(
        local.cluster.restore[split(".", path)[0]] != null,
        false,
      )
    ])
    error_message = "restore_secrets has a secret for a block that restore lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}

variable "final_snapshot" {
  description = "Arguments and blocks of the cluster's final_snapshot block. compression defaults to zstd. If null, a destroy takes no snapshot."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ final_snapshot = var.final_snapshot }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ final_snapshot = var.final_snapshot }, local.blocks))
  }
}
