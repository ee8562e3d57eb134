# Deprecated variable names. Using one causes a warning in the plan.

variable "hosts" {
  description = "Deprecated: use nodes. Host names or addresses by node key."
  type        = map(string)
  default     = null
  validation {
    condition     = (var.hosts == null) != (var.nodes == null) || (var.hosts == null && var.settings != null)
    error_message = "Set nodes or its deprecated alias hosts, but not both."
  }
}

variable "protected" {
  description = "Deprecated: use deletion_protection."
  type        = bool
  default     = null
  validation {
    condition     = var.protected == null || var.deletion_protection == null
    error_message = "Set deletion_protection or its deprecated alias protected, but not both."
  }
}

locals {
  # Uses an index, because a conditional would convert nodes with different attributes to one type.
  nodes               = [local.ca.nodes, { for key, host in coalesce(var.hosts, {}) : key => { host = host } }][var.hosts == null ? 0 : 1]
  deletion_protection = coalesce(var.deletion_protection, var.protected, lookup(local.settings, "deletion_protection", true))
}

check "deprecated_variables" {
  assert {
    condition     = var.hosts == null
    error_message = "hosts is deprecated. Replace hosts = { KEY = HOST } with nodes = { KEY = { host = HOST } }."
  }
  assert {
    condition     = var.protected == null
    error_message = "protected is deprecated. Remove protected = true. Replace protected = false with deletion_protection = false."
  }
}
