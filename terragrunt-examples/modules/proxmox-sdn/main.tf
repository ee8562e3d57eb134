# Names and tags of the VNets. This module creates nothing: proxmox-vnets does, or an operator runs the commands output.

terraform {
  required_version = ">= 1.11"
}

variable "cluster_ids" {
  description = "IDs of the clusters. Each gets a VNet named vnet<ID>."
  type        = set(number)
}

variable "zone" {
  description = "Name of the EVPN zone."
  type        = string
  default     = "talos"
  validation {
    condition     = can(regex("^[a-z][a-z0-9]{1,7}$", var.zone))
    error_message = "zone is \"${var.zone}\": Proxmox requires 2 to 8 lower-case letters and digits, beginning with a letter."
  }
}

variable "controller" {
  description = "Name of the EVPN controller of the zone."
  type        = string
}

variable "vrf_vxlan" {
  description = "VXLAN ID of the zone's VRF."
  type        = number
  default     = 4000
}

variable "mtu" {
  description = "MTU of the VNets."
  type        = number
}

locals {
  vnets = { for id in var.cluster_ids : tostring(id) => "vnet${id}" }
  tags  = { for id in var.cluster_ids : tostring(id) => 10000 + id }
}

output "vnets" {
  description = "Bridge of each cluster, by cluster ID."
  value       = local.vnets
}

output "tags" {
  description = "VXLAN ID of each cluster's VNet, by cluster ID."
  value       = local.tags
}

output "commands" {
  description = "Commands that create the zone and the VNets. Run them as root on one Proxmox node."
  value = concat(
    ["pvesh create /cluster/sdn/zones --type evpn --zone ${var.zone} --controller ${var.controller} --vrf-vxlan ${var.vrf_vxlan} --mtu ${var.mtu}"],
    [for id, vnet in local.vnets : "pvesh create /cluster/sdn/vnets --vnet ${vnet} --zone ${var.zone} --tag ${local.tags[id]}"],
    ["pvesh set /cluster/sdn"],
  )
}
