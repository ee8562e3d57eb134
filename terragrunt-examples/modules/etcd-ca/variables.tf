# The variables mirror the resource's arguments. null selects the resource's default.

variable "name" {
  description = "Name of the CA. Required without settings."
  type        = string
  default     = null
}

variable "nodes" {
  description = "The CA's hosts by node key, in the format of the resource's nodes attribute. Required without settings."
  type        = any
  default     = null
  validation {
    condition     = var.nodes != null || var.settings != null
    error_message = "Set nodes, such as { \"1\" = { host = \"10.0.1.10\" } }. The variable hosts no longer exists."
  }
}

variable "active_node" {
  description = "Key of the node that issues certificates. Default: \"1\"."
  type        = string
  default     = null
}

variable "certificate_domain" {
  description = "For a CA with name constraints: the domain below which the generated names in certificates are. It cannot be changed."
  type        = string
  default     = null
}

variable "standbys_renew" {
  description = "Whether step-ca also runs on the standby nodes, so that certificates can be renewed while the active node is down."
  type        = bool
  default     = null
}

variable "may_issue" {
  description = "Users and groups on the CA's hosts that may issue short-lived client certificates, by cluster name."
  type        = map(list(string))
  default     = null
}

variable "port" {
  description = "Port of the CA."
  type        = number
  default     = null
}

variable "instance" {
  description = "Instance name. Set it to run a second CA on the same host."
  type        = string
  default     = null
}

variable "provisioner_name" {
  description = "Name of the provisioner."
  type        = string
  default     = null
}

variable "min_lifetime" {
  description = "Minimum certificate lifetime."
  type        = string
  default     = null
}

variable "default_lifetime" {
  description = "Certificate lifetime if a request specifies none."
  type        = string
  default     = null
}

variable "max_lifetime" {
  description = "Maximum certificate lifetime."
  type        = string
  default     = null
}

variable "parent_root" {
  description = "PEM-encoded root certificate of the company CA that is to certify this CA."
  type        = string
  default     = null
}

variable "signed_chain" {
  description = "The PEM-encoded chain that the company CA issued for the output intermediate_csr."
  type        = string
  default     = null
}

variable "import_certificate" {
  description = "PEM-encoded certificate of an existing CA to sign with."
  type        = string
  default     = null
}

variable "import_key" {
  description = "The unencrypted private key of import_certificate. It is never stored."
  type        = string
  default     = null
  ephemeral   = true
}

variable "import_certificate_file" {
  description = "Like import_certificate, as a path on the active node."
  type        = string
  default     = null
}

variable "import_key_file" {
  description = "Like import_key, as a path on the active node."
  type        = string
  default     = null
}

variable "take_over_unit" {
  description = "The systemd service of an existing step-ca that the creation takes over, such as step-ca.service."
  type        = string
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
