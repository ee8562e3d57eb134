variable "cluster_id" {
  description = "Cluster ID, from which all addresses are derived. IPv6 prefixes reuse its decimal digits: 101 becomes fd00:101::/64."
  type        = number
  validation {
    condition     = var.cluster_id == floor(var.cluster_id) && var.cluster_id >= 1 && var.cluster_id <= 254
    error_message = "cluster_id is ${var.cluster_id}: it must be a whole number from 1 to 254, because it is an octet of 10.0.<cluster_id>.0/24 and 255 is reserved for the loopback network."
  }
}

variable "cluster_name" {
  description = "Name of the cluster, used as the prefix of node names."
  type        = string
  validation {
    condition     = can(regex("^[a-z][a-z0-9]{0,15}$", var.cluster_name))
    error_message = "cluster_name is \"${var.cluster_name}\": it must be 1 to 16 lower-case letters and digits, beginning with a letter."
  }
}

variable "controlplanes" {
  description = "Number of control plane nodes. Their address suffixes start at 11."
  type        = number
  default     = 3
  validation {
    condition     = contains([1, 3, 5, 7], var.controlplanes)
    error_message = "controlplanes is ${var.controlplanes}: it must be 1, 3, 5 or 7, because each control plane node runs an etcd member."
  }
}

variable "workers" {
  description = "Number of worker nodes. Their address suffixes start at 21."
  type        = number
  default     = 3
  validation {
    condition     = var.workers == floor(var.workers) && var.workers >= 0 && var.workers <= 79
    error_message = "workers is ${var.workers}: it must be a whole number from 0 to 79, because workers use the address suffixes 21 to 99."
  }
}

variable "proxmox_nodes" {
  description = "Proxmox nodes across which new VMs are distributed round-robin."
  type        = list(string)
  validation {
    condition     = length(var.proxmox_nodes) > 0
    error_message = "proxmox_nodes is empty. List at least one Proxmox node."
  }
}

variable "gua_prefix" {
  description = "Optional global unicast /64 prefix of the cluster's network."
  type        = string
  default     = null
  validation {
    condition     = var.gua_prefix == null || (can(cidrhost(var.gua_prefix, 0)) && endswith(coalesce(var.gua_prefix, "/64"), "/64"))
    error_message = "gua_prefix is \"${coalesce(var.gua_prefix, "null")}\": it must be an IPv6 /64 prefix, such as 2001:db8:101::/64."
  }
  validation {
    condition     = var.gua_prefix == null || var.ipv6
    error_message = "gua_prefix is set, but the cluster uses only IPv4. Remove its prefix from common/ipv6-prefixes.hcl."
  }
}

variable "ipv6" {
  description = "Whether the cluster is dual-stack, and reached over IPv6. If false, it uses only IPv4."
  type        = bool
  default     = true
  nullable    = false
}
