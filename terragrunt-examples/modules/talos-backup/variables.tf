variable "talos" {
  description = "The cluster's name, the addresses of its control planes, and machine.ca.crt of their configuration."
  type        = object({ name = string, endpoints = list(string), ca_certificate = string })
}

variable "ca_key" {
  description = "machine.ca.key of a control plane's configuration."
  type        = string
  default     = null
  ephemeral   = true
}

variable "backup" {
  description = "Arguments and blocks of etcd_backup_schedule. If null, no backups are scheduled."
  type        = any
  default     = null
}

locals {
  secrets = [
    "kms_credentials.secret_access_key", "passphrase.value", "ping.failure_url", "ping.success_url",
    "proxy.no_proxy", "proxy.url", "retention.secret_access_key", "s3.secret_access_key",
  ]
}

variable "secret_access_keys" {
  description = "Secret access keys by their access key ID, for the blocks of backup whose secret is not in backup_secrets. Unused ones are ignored."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "backup_secrets" {
  description = "The write-only arguments of backup by path, such as \"s3.secret_access_key\". Set backup.secrets_version with them."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.backup_secrets), local.secrets)) == 0
    error_message = "backup_secrets supports only these keys: ${join(", ", local.secrets)}."
  }
}

variable "settings" {
  description = "The shared and the cluster's own [settings](../settings), whole. The module refuses their mistakes, and reads backup."
  type        = any
  default     = null
}
