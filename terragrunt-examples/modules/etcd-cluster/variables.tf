# The variables mirror the resource's arguments. null selects the resource's default.

variable "name" {
  description = "Name of the cluster."
  type        = string
}

variable "issuer" {
  description = "The CA that issues the cluster's certificates: the issuer output of the CA's unit."
  type = object({
    directory        = string
    name             = string
    nodes            = list(any)
    port             = number
    provisioner      = string
    root_fingerprint = string
    urls             = list(string)
  })
}

variable "issuer_password" {
  description = "Provisioner password, if the issuer is an externally managed step-ca."
  type        = string
  default     = null
  ephemeral   = true
}

variable "nodes" {
  description = "The members' hosts by node key, in the format of the resource's nodes attribute. Required unless the deprecated hosts is set."
  type        = any
  default     = null
}

variable "api_servers" {
  description = "API server hosts that get a client certificate, in the same format as nodes."
  type        = any
  default     = {}
}

variable "etcd_version" {
  description = "etcd version (the resource's version attribute). If null, a new cluster gets the latest patch release of the default minor version."
  type        = string
  default     = null
}

variable "client_port" {
  description = "Port for client traffic."
  type        = number
  default     = null
}

variable "peer_port" {
  description = "Port for peer traffic."
  type        = number
  default     = null
}

variable "metrics_port" {
  description = "Port for metrics over plain HTTP."
  type        = number
  default     = null
}

variable "metrics_address" {
  description = "Where metrics_port listens: loopback, node or all."
  type        = string
  default     = null
}

variable "http_gateway" {
  description = "Whether members also serve JSON over HTTPS, for Patroni and APISIX. If null, they do not."
  type        = bool
  default     = null
}

variable "password_only_clients" {
  description = "Whether clients log in with only a password, which requires authentication. If null, they need a certificate."
  type        = bool
  default     = null
}

variable "certificate_revocation" {
  description = "Whether members reject revoked client certificates. If null, they do not."
  type        = bool
  default     = null
}

variable "verify_client_name" {
  description = "Whether a client certificate must contain the cluster's client name. If null, it must."
  type        = bool
  default     = null
}

variable "defragmentation_hour" {
  description = "Hour of the day (UTC) for scheduled defragmentation. If null, none is scheduled."
  type        = number
  default     = null
}

variable "data_dir" {
  description = "Parent directory of each member's data directory."
  type        = string
  default     = null
}

variable "wal_dir" {
  description = "Parent directory of each member's write-ahead log, to place it on a dedicated disk."
  type        = string
  default     = null
}

variable "server_sans" {
  description = "Additional DNS names and IP addresses for server certificates."
  type        = list(string)
  default     = null
}

variable "take_over" {
  description = "Whether to adopt existing members that another tool deployed on these hosts."
  type        = bool
  default     = null
}

variable "converge" {
  description = "Set to \"now\" to migrate adopted members to the provider's systemd units, with one restart each."
  type        = string
  default     = null
}

variable "retire" {
  description = "Jobs of the previous tool to disable, as named in the plan."
  type        = list(string)
  default     = null
}

variable "take_over_credentials" {
  description = "Paths, on every host, of a client certificate that the members of the previous tool accept."
  type        = object({ certificate_file = string, key_file = string })
  default     = null
}

variable "accept_losses" {
  description = "Features that clients may lose when adopted members converge, as named in the plan."
  type        = list(string)
  default     = null
}

variable "join_endpoints" {
  description = "One client URL for each member of a running cluster that the members join."
  type        = list(string)
  default     = null
}

variable "clients_moved" {
  description = "Confirms that all clients use the new members, so that the old ones are removed."
  type        = bool
  default     = null
}

variable "plaintext_client_port" {
  description = "Client port without TLS, for the clients of a joined cluster that had none."
  type        = number
  default     = null
}

variable "certificate_lifetime" {
  description = "Lifetime of certificates."
  type        = string
  default     = null
}

variable "renewal_timers" {
  description = "Whether timers on the hosts renew certificates."
  type        = bool
  default     = null
}

variable "admin_user" {
  description = "The etcd user of the provider, backups and timers. Set it to \"root\" to use authentication."
  type        = string
  default     = null
}

variable "restart_trigger" {
  description = "Arbitrary string. Changing it triggers a rolling restart."
  type        = string
  default     = null
}

variable "renew_trigger" {
  description = "Arbitrary string. Changing it reissues all certificates."
  type        = string
  default     = null
}

variable "trusted_roots" {
  description = "Root certificates that the members trust during a CA rotation, including the root of issuer."
  type        = list(string)
  default     = null
}

variable "user" {
  description = "System user that runs the members."
  type        = string
  default     = null
}

variable "release_sha256" {
  description = "SHA-256 of the release archive by architecture."
  type        = map(string)
  default     = null
}

variable "heartbeat_interval_ms" {
  description = "Heartbeat interval in milliseconds."
  type        = number
  default     = null
}

variable "election_timeout_ms" {
  description = "Election timeout in milliseconds."
  type        = number
  default     = null
}

variable "snapshot_count" {
  description = "Number of applied entries between Raft snapshots."
  type        = number
  default     = null
}

variable "quota_backend_bytes" {
  description = "Maximum database size in bytes."
  type        = number
  default     = null
}

variable "auto_compaction_mode" {
  description = "Auto-compaction mode: periodic or revision."
  type        = string
  default     = null
}

variable "auto_compaction_retention" {
  description = "History that auto-compaction retains: hours, a duration, or a number of revisions."
  type        = string
  default     = null
}

variable "extra_options" {
  description = "Additional etcd options, by flag name without the leading dashes."
  type        = map(string)
  default     = null
}

variable "deletion_protection" {
  description = "Whether a destroy is refused. Set it to false and apply before you destroy. Default: true."
  type        = bool
  default     = null
}

variable "delete_data" {
  description = "Whether a destroy deletes the data instead of moving it aside."
  type        = bool
  default     = false
}

variable "forget_unreachable" {
  description = "Whether a destroy succeeds even if hosts are unreachable."
  type        = bool
  default     = false
}

variable "timeouts" {
  description = "Timeouts by operation, such as { update = \"1h\" }."
  type        = map(string)
  default     = {}
  validation {
    condition     = length(setsubtract(keys(var.timeouts), ["create", "read", "update", "delete"])) == 0
    error_message = "timeouts supports only the keys create, read, update and delete."
  }
}

variable "backup" {
  description = "Arguments for etcd_backup_schedule: recipients, kms_key_id or passphrase_version, s3 or directory, schedule, retention, point_in_time_recovery, and compression (default: zstd). If null, no backups are scheduled."
  type        = any
  default     = null
  validation {
    condition = length(setsubtract(
      try(keys(var.backup), []), ["recipients", "kms_key_id", "passphrase_version", "kms_region", "s3", "directory", "schedule", "retention", "point_in_time_recovery", "compression"]
    )) == 0
    error_message = "backup supports only the keys recipients, kms_key_id, passphrase_version, kms_region, s3, directory, schedule, retention, point_in_time_recovery and compression."
  }
  validation {
    condition     = length(setsubtract(try(keys(var.backup.point_in_time_recovery), []), ["interval", "days"])) == 0
    error_message = "backup.point_in_time_recovery supports only the keys interval and days."
  }
  validation {
    condition = length(setsubtract(
      try(keys(var.backup.retention), []), ["node", "days", "keep_last", "hourly", "daily", "weekly", "monthly", "delete_versions"]
    )) == 0
    error_message = "backup.retention supports only the keys node, days, keep_last, hourly, daily, weekly, monthly and delete_versions."
  }
  validation {
    condition     = length(setsubtract(try(keys(var.backup.s3), []), ["bucket", "prefix", "region", "endpoint", "server_side_encryption", "sse_kms_key_id"])) == 0
    error_message = "backup.s3 supports only the keys bucket, prefix, region, endpoint, server_side_encryption and sse_kms_key_id. For access keys, a proxy or a custom CA, use an etcd_backup_schedule resource directly."
  }
}

variable "backup_schedule" {
  description = "Backup schedule of this cluster. Overrides backup.schedule."
  type        = string
  default     = null
}

variable "restore" {
  description = "Arguments of the resource's restore block. S3 credentials are read from the environment."
  type = object({
    from        = string
    to_time     = optional(string)
    to_revision = optional(number)
    trigger     = optional(string)
    gone_nodes  = optional(list(string))
    cluster     = optional(string)
    s3          = optional(map(string))

    kms_region                = optional(string)
    stream_through_controller = optional(bool)
  })
  default = null
}

variable "restore_passphrase" {
  description = "The passphrase that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "backup_passphrase" {
  description = "The passphrase that encrypts backups if backup.passphrase_version is set. Increase that number when it changes."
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
