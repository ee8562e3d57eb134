# All that the resource takes, by the same names: null is its own default.

variable "name" {
  description = "Name of the cluster."
  type        = string
}

variable "issuer" {
  description = "The CA that signs its certificates: output issuer of the CA's unit."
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
  description = "Password of the provisioner, if the issuer is a step-ca of your own."
  type        = string
  default     = null
  ephemeral   = true
}

variable "nodes" {
  description = "The members' hosts by node key, each an object with host and what the resource takes beside it. Required unless the deprecated hosts is set."
  type        = any
  default     = null
}

variable "api_servers" {
  description = "Hosts of API servers that get a client certificate, in the form of nodes."
  type        = any
  default     = {}
}

variable "etcd_version" {
  description = "Version of etcd, the resource's version; null for the newest patch of the default line when the cluster is made."
  type        = string
  default     = null
}

variable "client_port" {
  description = "Port for clients."
  type        = number
  default     = null
}

variable "peer_port" {
  description = "Port for the other members."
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

variable "defragmentation_hour" {
  description = "Hour of the day (UTC) at which databases are defragmented, if they are."
  type        = number
  default     = null
}

variable "data_dir" {
  description = "Directory below which each member keeps its data."
  type        = string
  default     = null
}

variable "wal_dir" {
  description = "The same for the write-ahead log, if it has a disk of its own."
  type        = string
  default     = null
}

variable "server_sans" {
  description = "More names and addresses for server certificates."
  type        = list(string)
  default     = null
}

variable "take_over" {
  description = "Take over the members that another tool runs on these hosts."
  type        = bool
  default     = null
}

variable "converge" {
  description = "\"now\" moves adopted members to units of the provider, with one restart each."
  type        = string
  default     = null
}

variable "retire" {
  description = "Jobs of the older tool to switch off, as the plan names them."
  type        = list(string)
  default     = null
}

variable "accept_losses" {
  description = "Features that clients may lose when adopted members converge, as the plan names them."
  type        = list(string)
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
  description = "Root certificates that the members trust on the way to another CA, that of the issuer among them."
  type        = list(string)
  default     = null
}

variable "user" {
  description = "System user of the members."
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
  description = "Applied entries between two snapshots of raft."
  type        = number
  default     = null
}

variable "quota_backend_bytes" {
  description = "Largest database in bytes."
  type        = number
  default     = null
}

variable "auto_compaction_mode" {
  description = "periodic or revision."
  type        = string
  default     = null
}

variable "auto_compaction_retention" {
  description = "Hours, a duration or a number of revisions of history that is kept."
  type        = string
  default     = null
}

variable "extra_options" {
  description = "More options of etcd by the name of its flag without dashes."
  type        = map(string)
  default     = null
}

variable "deletion_protection" {
  description = "Default: true. Set it to false and apply before you destroy."
  type        = bool
  default     = null
}

variable "delete_data" {
  description = "A destroy deletes the data instead of moving it aside."
  type        = bool
  default     = false
}

variable "forget_unreachable" {
  description = "A destroy succeeds although hosts cannot be reached."
  type        = bool
  default     = false
}

variable "timeouts" {
  description = "How long operations may take, such as { update = \"1h\" }."
  type        = map(string)
  default     = {}
  validation {
    condition     = length(setsubtract(keys(var.timeouts), ["create", "read", "update", "delete"])) == 0
    error_message = "Only create, read, update and delete have a timeout."
  }
}

variable "backup" {
  description = "Backups, as etcd_backup_schedule takes them: recipients or kms_key_id, s3 or directory, and schedule. null for none."
  type        = any
  default     = null
  validation {
    condition = length(setsubtract(
      try(keys(var.backup), []), ["recipients", "kms_key_id", "s3", "directory", "schedule"]
    )) == 0
    error_message = "Backups have recipients or kms_key_id, s3 or directory, and schedule."
  }
  validation {
    condition     = length(setsubtract(try(keys(var.backup.s3), []), ["bucket", "prefix", "region", "endpoint"])) == 0
    error_message = "Here s3 has bucket, prefix, region and endpoint. For access keys or a CA of its own, write an etcd_backup_schedule."
  }
}

variable "backup_schedule" {
  description = "When this cluster is backed up, if not as the others."
  type        = string
  default     = null
}

variable "restore" {
  description = "As the block of the resource. The credentials for its bucket come from the environment."
  type = object({
    from       = string
    trigger    = optional(string)
    gone_nodes = optional(list(string))
    cluster    = optional(string)
    s3         = optional(map(string))
  })
  default = null
}

variable "restore_identity" {
  description = "What opens the backup that restore names."
  type        = string
  default     = null
  ephemeral   = true
}
