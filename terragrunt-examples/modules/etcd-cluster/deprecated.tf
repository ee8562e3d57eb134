# Former names of variables. They keep their meaning, and a plan warns about them.

variable "hosts" {
  description = "Deprecated: use nodes. Host names or addresses by node key."
  type        = map(string)
  default     = null
  validation {
    condition     = (var.hosts == null) != (var.nodes == null)
    error_message = "Set nodes or its deprecated alias hosts, but not both."
  }
}

variable "protected" {
  description = "Deprecated: use deletion_protection and delete_data, which this overrides. With false, a destroy also deletes the data."
  type        = bool
  default     = null
  validation {
    condition     = var.protected == null || (var.deletion_protection != false && var.delete_data != true)
    error_message = "protected is deprecated and overrides deletion_protection and delete_data. Remove protected."
  }
}

locals {
  # An index, because a conditional would convert nodes with different attributes to one type.
  nodes               = [var.nodes, { for key, host in coalesce(var.hosts, {}) : key => { host = host } }][var.hosts == null ? 0 : 1]
  deletion_protection = var.protected == null ? var.deletion_protection : var.protected
  delete_data         = var.protected == null ? var.delete_data : !var.protected
}

check "deprecated_variables" {
  assert {
    condition     = var.hosts == null
    error_message = "hosts is deprecated. Replace hosts = { KEY = HOST } with nodes = { KEY = { host = HOST } }."
  }
  assert {
    condition     = var.protected == null
    error_message = "protected is deprecated. Remove protected = true. Replace protected = false with deletion_protection = false and delete_data = true."
  }
}
