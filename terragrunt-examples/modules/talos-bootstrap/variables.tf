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
