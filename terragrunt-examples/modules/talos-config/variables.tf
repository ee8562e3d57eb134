variable "cluster_id" {
  description = "Cluster ID, from which all addresses are derived."
  type        = number
}

variable "cluster_name" {
  description = "Name of the cluster."
  type        = string
}

variable "controlplanes" {
  description = "Number of control plane nodes."
  type        = number
}

variable "workers" {
  description = "Number of worker nodes."
  type        = number
}

variable "proxmox_nodes" {
  description = "Proxmox nodes that run the VMs."
  type        = list(string)
}

variable "network" {
  description = "Bridges and VLANs of the cluster. With ipv6 = false, it uses only IPv4; decide that before you create it."
  type = object({
    public_mtu = number
    use_sdn    = bool
    mesh_mtu   = optional(number)
    ipv6       = optional(bool, true)
  })
}

variable "gua_prefix" {
  description = "Optional global unicast prefix of the cluster's network."
  type        = string
  default     = null
}

variable "nameservers" {
  description = "DNS servers of the nodes. The default is Cloudflare's, in the cluster's address families."
  type        = list(string)
  default     = null
}

variable "install_disk" {
  description = "Disk that Talos is installed on."
  type        = string
  default     = "/dev/sda"
}

variable "installer_image" {
  description = "Talos installer image. Required, because the Talos provider would otherwise install its own default version regardless of talos_version."
  type        = string
}

variable "installer_talos_version" {
  description = "Talos version of the shared installer, or null if the cluster uses a custom installer."
  type        = string
  default     = null
}

variable "talos_image_id" {
  description = "Schematic ID of the shared boot image, or null if the cluster uses a custom image."
  type        = string
  default     = null
}

variable "talos_version" {
  description = "Talos version."
  type        = string
}

variable "kubernetes_version" {
  description = "Kubernetes version."
  type        = string
}

variable "artifact_overrides" {
  description = "The cluster's artifact_overrides."
  type        = map(string)
  default     = {}
}

variable "shared_talos_version" {
  description = "Talos version that the shared artifacts were built for, or null if none is used."
  type        = string
  default     = null
}

variable "frr" {
  description = "Whether to run BGP with the FRR extension, which the image must include."
  type        = bool
  default     = false
  validation {
    condition     = !var.frr || var.network.ipv6
    error_message = "frr is true, but the cluster uses only IPv4. BGP peers over IPv6 link-local addresses and advertises IPv6 loopbacks. Set frr = false."
  }
}

variable "mesh_interface" {
  description = "Name of the mesh interface in Talos, used by FRR. If a node has no such interface, the extension selects the one with the mesh network's MAC address."
  type        = string
  default     = "enp6s19"
}

variable "config_patches" {
  description = "Additional YAML configuration patches for all nodes."
  type        = list(string)
  default     = []
}
