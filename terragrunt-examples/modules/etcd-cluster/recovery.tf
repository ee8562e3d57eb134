# The restore and final_snapshot blocks of the cluster in main.tf.

variable "restore" {
  description = "Arguments and blocks of the cluster's restore block. Without s3.access_key_id, the AWS credential chain is used."
  type        = any
  default     = null
  validation {
    condition     = try(length(setsubtract(keys(var.restore), local.keys["restore"])) == 0, var.restore == null)
    error_message = "restore must be an object with only these keys: ${join(", ", local.keys["restore"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.restore), local.keys["restore"]))}.", "")}"
  }
  validation {
    condition     = try(length(setsubtract(keys(var.restore.s3), local.keys["restore.s3"])) == 0, try(var.restore.s3, null) == null)
    error_message = "restore.s3 must be an object with only these keys: ${join(", ", local.keys["restore.s3"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.restore.s3), local.keys["restore.s3"]))}.", "")} Set its secrets in restore_secrets."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.restore.kms_credentials), local.keys["restore.kms_credentials"])) == 0, try(var.restore.kms_credentials, null) == null)
    error_message = "restore.kms_credentials must be an object with only these keys: ${join(", ", local.keys["restore.kms_credentials"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.restore.kms_credentials), local.keys["restore.kms_credentials"]))}.", "")} Set its secrets in restore_secrets."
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
    condition     = length(setsubtract(keys(var.restore_secrets), local.keys["restore_secrets"])) == 0
    error_message = "restore_secrets supports only these keys: ${join(", ", local.keys["restore_secrets"])}."
  }
  validation {
    condition = alltrue([
      for path in keys(var.restore_secrets) : try(
        var.restore[split(".", path)[0]] != null,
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
    condition     = try(length(setsubtract(keys(var.final_snapshot), local.keys["final_snapshot"])) == 0, var.final_snapshot == null)
    error_message = "final_snapshot must be an object with only these keys: ${join(", ", local.keys["final_snapshot"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.final_snapshot), local.keys["final_snapshot"]))}.", "")}"
  }
  validation {
    condition     = try(length(setsubtract(keys(var.final_snapshot.s3), local.keys["final_snapshot.s3"])) == 0, try(var.final_snapshot.s3, null) == null)
    error_message = "final_snapshot.s3 must be an object with only these keys: ${join(", ", local.keys["final_snapshot.s3"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.final_snapshot.s3), local.keys["final_snapshot.s3"]))}.", "")}"
  }
}
