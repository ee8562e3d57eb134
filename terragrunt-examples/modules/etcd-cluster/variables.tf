# The variables mirror the resource's arguments. null selects the resource's default.

variable "name" {
  description = "Name of the cluster. Required without settings."
  type        = string
  default     = null
}

variable "issuer" {
  description = "The CA that issues the cluster's certificates: the issuer output of the CA's unit."
  type        = any
  validation {
    condition     = provider::etcd::argument_errors({ issuer = var.issuer }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ issuer = var.issuer }, local.blocks))
  }
}

variable "issuer_password" {
  description = "Provisioner password, if the issuer is an externally managed step-ca."
  type        = string
  default     = null
  ephemeral   = true
}

variable "nodes" {
  description = "The members' hosts by node key, in the format of the resource's nodes attribute. Required without settings."
  type        = any
  default     = null
  validation {
    condition     = var.nodes != null || var.settings != null
    error_message = "Set nodes, such as { \"1\" = { host = \"10.0.1.10\" } }. The variable hosts no longer exists."
  }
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

variable "client_address" {
  description = "Where client_port listens: node or all."
  type        = string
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

variable "certificate_revocation" {
  description = "Whether members reject revoked certificates. If null, they do."
  type        = bool
  default     = null
}

variable "client_admission" {
  description = "Which clients can connect: `cluster`, `ca` or `password`. If null, `cluster`."
  type        = string
  default     = null
}

variable "certificate_domain" {
  description = "For a CA with name constraints: the domain below which the generated names in certificates are. It cannot be changed."
  type        = string
  default     = null
}

variable "bin_dir" {
  description = "Directory for the commands `etcd-<version>`, `etcdctl` and `etcdutl`, which are links to the releases in `/opt/etcd`. If null, `/opt/bin`."
  type        = string
  default     = null
}

variable "config_dir" {
  description = "Directory for the members' configuration files. If null, `/etc/etcd`."
  type        = string
  default     = null
}

variable "certificate_dir" {
  description = "Directory for the members' certificates and keys, and the link `root_ca.crt`. All users can list it. If null, `/etc/etcd/ssl`."
  type        = string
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
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ take_over_credentials = var.take_over_credentials }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ take_over_credentials = var.take_over_credentials }, local.blocks))
  }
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
  description = "The etcd user of the provider, backups and timers. Set it to \"root\" to use authentication. Default: \"root\" if rbac is set."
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
  description = "Root certificates that the members and API servers trust during a CA rotation, including the root of issuer."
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

variable "read_only_user" {
  description = "An existing user of the hosts who may observe all resources through the read-only login."
  type        = string
  default     = null
}

variable "timeouts" {
  description = "Timeouts by operation, such as { update = \"1h\" }."
  type        = map(string)
  default     = {}
  validation {
    condition     = provider::etcd::argument_errors({ timeouts = var.timeouts }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ timeouts = var.timeouts }, local.blocks))
  }
}
