# The restore block of the CA in main.tf.

variable "restore" {
  description = "Arguments and blocks of the CA's restore block. Without s3.access_key_id, the AWS credential chain is used."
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
