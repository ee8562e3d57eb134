variable "cluster_ids" {
  description = "IDs of the clusters. Each gets a VNet named vnet<ID>."
  type        = set(number)
}

variable "zone" {
  description = "Name of the EVPN zone."
  type        = string
  default     = "talos"
}

variable "controller" {
  description = "Name of the zone's EVPN controller, which must exist."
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
