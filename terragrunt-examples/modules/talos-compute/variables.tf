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

variable "storage_default" {
  description = "Proxmox storage for the VM disks."
  type        = string
}

variable "network" {
  description = "Bridges and VLANs of the cluster. With ipv6 = false, it uses only IPv4; decide that before you create it."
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
  validation {
    condition     = !var.network.use_sdn || (var.network.bridge_mesh != null && var.network.mesh_mtu != null)
    error_message = "use_sdn is true, but bridge_mesh or mesh_mtu is missing."
  }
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
  description = "File ID of the boot image by Proxmox node, such as resources:iso/talos.iso. With local storage, each node has an identical copy."
  type        = map(string)
  validation {
    condition     = alltrue([for file_id in values(var.talos_image_file_ids) : file_id != null])
    error_message = "No boot image is available on ${join(", ", [for node, file_id in var.talos_image_file_ids : node if file_id == null])}. Add the missing nodes to nodes in common/proxmox.hcl, apply artifacts/registry, and plan again."
  }
}

variable "talos_version" {
  description = "Talos version of the boot image."
  type        = string
}

variable "kubernetes_version" {
  description = "Kubernetes version of the cluster."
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
