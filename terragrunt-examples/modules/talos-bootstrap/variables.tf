variable "nodes" {
  description = "Role and address of each node, by node name."
  type        = map(object({ role = string, address = string }))
}

variable "machine_configurations" {
  description = "Machine configuration of each node, by node name."
  type        = map(string)
  sensitive   = true
}

variable "client_configuration" {
  description = "Client credentials for the Talos API."
  type        = object({ ca_certificate = string, client_certificate = string, client_key = string })
  sensitive   = true
}

variable "cluster_name" {
  description = "Name of the cluster."
  type        = string
}

variable "cilium_version" {
  description = "Cilium version to install."
  type        = string
}

variable "ipv6" {
  description = "Whether the cluster is dual-stack. If false, Cilium uses only IPv4."
  type        = bool
  default     = true
  nullable    = false
}

variable "machine_ids" {
  description = "The machine_ids output of talos-compute. A node whose ID changes is configured as a new VM, so add this variable in an apply that changes no configuration."
  type        = map(string)
  default     = {}
}

variable "reboot_node" {
  description = "The one node that may reboot for a changed configuration. All others refuse a change that needs a reboot."
  type        = string
  default     = null
  validation {
    condition     = contains(concat(keys(var.nodes), ["-"]), coalesce(var.reboot_node, "-"))
    error_message = "reboot_node must be one of ${join(", ", keys(var.nodes))}."
  }
}
