# All that the resource takes, by the same names: null is its own default.

variable "name" {
  description = "Name of the CA."
  type        = string
}

variable "nodes" {
  description = "The CA's hosts by node key, each an object with host and what the resource takes beside it. Required unless the deprecated hosts is set."
  type        = any
  default     = null
}

variable "active_node" {
  description = "Key of the node that signs."
  type        = string
  default     = "1"
}

variable "standbys_renew" {
  description = "Let step-ca run on the other nodes too, so that certificates renew while the active one is away."
  type        = bool
  default     = null
}

variable "may_issue" {
  description = "Users and groups of the CA's hosts that get short-lived client certificates, by cluster."
  type        = map(list(string))
  default     = null
}

variable "port" {
  description = "Port of the CA."
  type        = number
  default     = null
}

variable "instance" {
  description = "Name of a second CA on the same host."
  type        = string
  default     = null
}

variable "provisioner_name" {
  description = "Name of the provisioner."
  type        = string
  default     = null
}

variable "min_lifetime" {
  description = "Shortest lifetime of certificates."
  type        = string
  default     = null
}

variable "default_lifetime" {
  description = "Lifetime of certificates for which none is asked."
  type        = string
  default     = null
}

variable "max_lifetime" {
  description = "Longest lifetime of certificates."
  type        = string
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
