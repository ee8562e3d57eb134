variable "cluster_id" {
  description = "Cluster ID, from which all addresses are derived. Required without settings."
  type        = number
  default     = null
}

variable "cluster_name" {
  description = "Name of the cluster. Required without settings."
  type        = string
  default     = null
}

variable "controlplanes" {
  description = "Number of control plane nodes. Required without settings."
  type        = number
  default     = null
}

variable "workers" {
  description = "Number of worker nodes. Required without settings."
  type        = number
  default     = null
}

variable "proxmox_nodes" {
  description = "Proxmox nodes that run the VMs. Required without settings."
  type        = list(string)
  default     = null
}

variable "network" {
  description = "Bridges and VLANs of the cluster. With ipv6 = false, it uses only IPv4; decide that before you create it. Required without settings."
  type = object({
    public_mtu = number
    use_sdn    = bool
    mesh_mtu   = optional(number)
    ipv6       = optional(bool, true)
  })
  default = null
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
  description = "Disk that Talos is installed on. Default: /dev/sda."
  type        = string
  default     = null
}

variable "installer_image" {
  description = "Talos installer image. Required without settings, because the Talos provider would install its own default version."
  type        = string
  default     = null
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

variable "boot_talos_version" {
  description = "Talos version of the boot image, or null if that is unknown."
  type        = string
  default     = null
}

variable "talos_version" {
  description = "Talos version. The tag of an installer_image in artifact_overrides takes precedence, unless they also set talos_version."
  type        = string
  default     = null
}

variable "kubernetes_version" {
  description = "Kubernetes version. Required without settings."
  type        = string
  default     = null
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

variable "bgp" {
  description = "Whether the nodes peer with the gateway of the mesh network. The installer must include FRR. If null, an existing cluster keeps its peering, and a new one follows installer_has_frr."
  type        = bool
  default     = null
}

variable "bgp_gateway" {
  description = "The gateway's ASN and, if it routes the mesh network in one, its VRF. Only the output bgp_gateway uses them."
  type        = object({ asn = optional(number, 65000), vrf = optional(string) })
  default     = {}
  nullable    = false
}

variable "installer_has_frr" {
  description = "Whether the installer includes FRR, or null if that is unknown."
  type        = bool
  default     = null
}

variable "previous_outputs" {
  description = "What `tofu output -json` prints for this module's state, or {} for a new cluster. With it, an existing cluster keeps its peering and its addresses."
  type        = any
  sensitive   = true

  # With settings, this is the root module, whose state lacks that output only after a failed creation.
  validation {
    condition     = var.settings != null || length(var.previous_outputs) == 0 || can(var.previous_outputs.machine_configurations.value)
    error_message = "previous_outputs has no machine_configurations, so the addresses of this cluster's etcd members are unknown. With the version of this module that you last applied, export that output from the root module under the same name, apply, and pass the outputs again. If the cluster was never created, pass {}."
  }
}

variable "mesh_interface" {
  description = "Name of the mesh interface in Talos, used by unnumbered BGP. If a node has no such interface, the extension selects the one with the mesh network's MAC address. Default: enp6s19."
  type        = string
  default     = null
}

variable "config_patches" {
  description = "Additional YAML configuration patches for all nodes."
  type        = list(string)
  default     = []
}

variable "controlplane_patches" {
  description = "Patches for the control planes, applied after config_patches."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "worker_patches" {
  description = "Patches for the workers, applied after config_patches."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "node_patches" {
  description = "Patches by node name, applied last."
  type        = map(list(string))
  default     = {}
  nullable    = false
}
