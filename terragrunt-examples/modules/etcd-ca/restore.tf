# The restore block of the CA in main.tf.

variable "restore" {
  description = "Arguments and blocks of the CA's restore block. Without s3.access_key_id, the AWS credential chain is used."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ restore = var.restore }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ restore = var.restore }, local.blocks))
  }
}

variable "root_fingerprint" {
  description = "The output root_fingerprint, copied after the creation. A restore accepts only this root, even without the state."
  type        = string
  default     = null
}

# A wrong value would otherwise show only in a disaster.
check "root_fingerprint" {
  assert {
    condition     = local.ca.root_fingerprint == null ? true : lower(replace(local.ca.root_fingerprint, "/[:\\s]/", "")) == etcd_step_ca.this.root_fingerprint
    error_message = "root_fingerprint is not the root of the CA ${local.ca.name}, so a restore would fail. If clients trust this CA, set it to the output root_fingerprint."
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
        local.ca.restore[split(".", path)[0]] != null,
        false,
      )
    ])
    error_message = "restore_secrets has a secret for a block that restore lacks. Add the block, as {} if it has no other arguments, or remove the secret."
  }
}
