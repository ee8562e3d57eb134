variable "issuer" {
  description = "The issuer of an etcd_step_ca, for the clusters that set no issuer of their own."
  type        = any
}

variable "issuer_password" {
  description = "Provisioner password, if the issuer is an externally managed step-ca."
  type        = string
  default     = null
  ephemeral   = true
}

variable "issuer_passwords" {
  description = "Provisioner passwords by cluster name. A cluster with its own issuer does not get issuer_password."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.issuer_passwords), keys(var.clusters))) == 0
    error_message = "issuer_passwords has a key that is not in clusters."
  }
}

variable "restore_passphrase" {
  description = "The passphrase that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "restore_identity" {
  description = "The age private key that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "secret_access_keys" {
  description = "The secret_access_keys of the etcd-cluster module, for all clusters."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "backup_secrets" {
  description = "The backup_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.backup_secrets), keys(var.clusters))) == 0
    error_message = "backup_secrets has a key that is not in clusters."
  }
}

variable "restore_secrets" {
  description = "The restore_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.restore_secrets), keys(var.clusters))) == 0
    error_message = "restore_secrets has a key that is not in clusters."
  }
}

variable "snapshot_secrets" {
  description = "The snapshot_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.snapshot_secrets), keys(var.clusters))) == 0
    error_message = "snapshot_secrets has a key that is not in clusters."
  }
}

variable "rbac_passwords" {
  description = "The rbac_passwords of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.rbac_passwords), keys(var.clusters))) == 0
    error_message = "rbac_passwords has a key that is not in clusters."
  }
}

variable "defaults" {
  description = "Default settings of the etcd-cluster module for all clusters."
  type        = any
  default     = {}

  validation {
    condition     = length(setsubtract(keys(var.defaults), local.settings)) == 0
    error_message = "Unknown settings: ${join(", ", setsubtract(keys(var.defaults), local.settings))}."
  }
}

variable "clusters" {
  description = "Settings by cluster name. Each entry overrides defaults and may set issuer and wave (1, 2 or 3; default 1)."
  type        = any

  validation {
    condition     = alltrue([for own in var.clusters : length(setsubtract(keys(own), concat(local.settings, ["issuer", "wave"]))) == 0])
    error_message = "Unknown settings: ${join(", ", setsubtract(flatten([for own in var.clusters : keys(own)]), concat(local.settings, ["issuer", "wave"])))}."
  }

  validation {
    condition     = alltrue([for own in var.clusters : contains([1, 2, 3], merge({ wave = 1 }, own).wave)])
    error_message = "wave must be 1, 2 or 3."
  }
}

locals {
  settings = [
    "nodes", "api_servers", "etcd_version", "client_port", "peer_port", "metrics_port", "metrics_address", "certificate_revocation", "http_gateway",
    "client_address",
    "defragmentation_hour", "data_dir", "wal_dir", "server_sans", "take_over", "certificate_lifetime", "renewal_timers",
    "renew_trigger", "user", "release_sha256", "heartbeat_interval_ms", "election_timeout_ms", "snapshot_count",
    "quota_backend_bytes", "auto_compaction_mode", "auto_compaction_retention", "extra_options", "deletion_protection",
    "delete_data", "forget_unreachable", "read_only_user", "timeouts", "backup", "backup_schedule", "restore",
    "join_endpoints", "clients_moved", "plaintext_client_port",
    "converge", "retire", "accept_losses", "take_over_credentials", "certificate_dir", "config_dir", "bin_dir", "certificate_domain", "client_admission", "trusted_roots", "restart_trigger", "admin_user",
    "final_snapshot", "backup_key", "rbac", "client_certificates", "signed_certificates", "snapshot",
  ]
}
