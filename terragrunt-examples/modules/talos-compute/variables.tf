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

variable "storage_default" {
  description = "Proxmox storage for the VM disks. Required without settings."
  type        = string
  default     = null
}

variable "network" {
  description = "Bridges and VLANs of the cluster. With ipv6 = false, it uses only IPv4; decide that before you create it. Required without settings."
  type = object({
    bridge_public = string
    vlan_public   = number
    public_mtu    = number
    use_sdn       = bool
    bridge_mesh   = optional(string)
    vlan_mesh     = optional(number)
    mesh_mtu      = optional(number)
    ipv6          = optional(bool, true)
  })
  default = null
}

variable "node_overrides" {
  description = "Sizing and device overrides by node name."
  type = map(object({
    cores     = optional(number)
    memory_mb = optional(number)
    disk_gb   = optional(number)
    # Name of a resource mapping of the Proxmox cluster. A raw PCI address would require the root@pam password.
    gpu_passthrough = optional(object({
      mapping = string
      pcie    = optional(bool, true)
    }))
  }))
  default  = {}
  nullable = false
}

variable "gua_prefix" {
  description = "Optional global unicast prefix of the cluster's network."
  type        = string
  default     = null
}

variable "talos_image_file_ids" {
  description = "File ID of the boot image by Proxmox node, such as resources:iso/talos.iso. With local storage, each node has an identical copy. Required without settings."
  type        = map(string)
  default     = null
}

variable "talos_version" {
  description = "Talos version of the boot image."
  type        = string
  default     = null
}

variable "kubernetes_version" {
  description = "Kubernetes version of the cluster."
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

variable "started" {
  description = "Whether the VMs are started."
  type        = bool
  default     = true
}

variable "security_group" {
  description = "Security group that filters the VMs' incoming traffic, from proxmox-firewall. If null, the VMs are not filtered."
  type        = string
  default     = null
}

variable "filtered_nodes" {
  description = "The security group of each VM that has its rule in the state, from scripts/read-firewalls.sh. If null, the module remembers the group that a VM had first."
  type        = map(string)
  default     = null
}
