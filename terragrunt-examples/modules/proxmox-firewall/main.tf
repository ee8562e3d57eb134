terraform {
  required_version = ">= 1.11"
  required_providers {
    proxmox = {
      source  = "bpg/proxmox"
      version = ">= 0.80.0, < 1.0.0"
    }
  }
}

variable "cluster_ids" {
  description = "IDs of the clusters."
  type        = set(number)
}

variable "admin_networks" {
  description = "Networks that may access the Kubernetes and Talos APIs."
  type        = list(string)
  validation {
    condition     = length(var.admin_networks) > 0
    error_message = "admin_networks is empty. List at least one network, or administrators cannot reach the clusters."
  }
}

variable "enabled" {
  description = "Whether to enable the firewall of the Proxmox cluster; false leaves it unchanged. Review the rules first, because the firewall also applies to the Proxmox nodes."
  type        = bool
}

variable "node_networks" {
  description = "Networks on which the Proxmox nodes use Ceph, BGP and VXLAN. The module adds datacenter rules that accept this traffic. Leave it empty if you manage those rules yourself."
  type        = list(string)
  default     = []
  nullable    = false
}

variable "management_networks" {
  description = "Networks that may reach the Proxmox API and SSH, such as that of the machine that runs this module. They become the IP set management. Set [] if that set exists."
  type        = list(string)
  default     = null
}

variable "bgp_networks" {
  description = "Networks from which Talos nodes open BGP sessions to the Proxmox nodes, in addition to link-local addresses. Ignored without node_networks."
  type        = list(string)
  default     = []
  nullable    = false
}

locals {
  bgp      = { name = "BGP", proto = "tcp", dport = "179" }
  services = [{ name = "Ceph", proto = "tcp", dport = "3300,6789,6800:7568" }, local.bgp, { name = "VXLAN", proto = "udp", dport = "4789" }]

  node_rules = concat(
    [for pair in setproduct(local.services, var.node_networks) : merge(pair[0], { source = pair[1] })],
    [for network in concat(["fe80::/10"], var.bgp_networks) : merge(local.bgp, { source = network })],
  )
}

resource "proxmox_virtual_environment_firewall_rules" "nodes" {
  count = length(var.node_networks) > 0 ? 1 : 0

  dynamic "rule" {
    for_each = local.node_rules
    content {
      type    = "in"
      action  = "ACCEPT"
      comment = rule.value.name
      source  = rule.value.source
      proto   = rule.value.proto
      dport   = rule.value.dport
    }
  }
}

resource "proxmox_virtual_environment_firewall_ipset" "management" {
  count = try(length(var.management_networks), 0) > 0 ? 1 : 0

  name    = "management"
  comment = "From where Proxmox is operated"
  dynamic "cidr" {
    for_each = var.management_networks
    content {
      name = cidr.value
    }
  }
}

check "management" {
  assert {
    condition     = !var.enabled || var.management_networks != null
    error_message = "The firewall admits the Proxmox API and SSH only from Proxmox's own network and the IP set management, which may lock out this machine. Set management_networks, or set it to [] if that IP set exists."
  }
}

# Once the firewall is enabled, Proxmox admits its API and SSH only from its own network and from the IP set management.
# The firewall also protects unmanaged workloads, so this module never disables it: Proxmox keeps the options when this
# resource is destroyed.
resource "proxmox_virtual_environment_cluster_firewall" "this" {
  count = var.enabled ? 1 : 0

  enabled       = true
  ebtables      = true
  input_policy  = "DROP"
  output_policy = "ACCEPT"

  depends_on = [proxmox_virtual_environment_firewall_rules.nodes, proxmox_virtual_environment_firewall_ipset.management]
}

resource "proxmox_virtual_environment_firewall_ipset" "admin" {
  name    = "talos-admin"
  comment = "From where the Talos clusters are operated"
  dynamic "cidr" {
    for_each = var.admin_networks
    content {
      name = cidr.value
    }
  }
}

resource "proxmox_virtual_environment_firewall_ipset" "cluster" {
  for_each = { for id in var.cluster_ids : tostring(id) => id }

  name    = "talos-${each.key}"
  comment = "Nodes of cluster ${each.key}"
  cidr {
    name = "fd00:${each.key}::/64"
  }
  cidr {
    name = "10.0.${each.key}.0/24"
  }
  cidr {
    name = "fd00:255:${each.key}::/64"
  }

  depends_on = [module.settings]
}

resource "proxmox_virtual_environment_cluster_firewall_security_group" "cluster" {
  for_each = proxmox_virtual_environment_firewall_ipset.cluster

  name    = "talos-${each.key}"
  comment = "Talos cluster ${each.key}"

  rule {
    type    = "in"
    action  = "ACCEPT"
    comment = "Nodes among themselves"
    source  = "+${each.value.name}"
  }
  rule {
    type    = "in"
    action  = "ACCEPT"
    comment = "Kubernetes API"
    source  = "+${proxmox_virtual_environment_firewall_ipset.admin.name}"
    proto   = "tcp"
    dport   = "6443"
  }
  rule {
    type    = "in"
    action  = "ACCEPT"
    comment = "Talos API"
    source  = "+${proxmox_virtual_environment_firewall_ipset.admin.name}"
    proto   = "tcp"
    dport   = "50000:50001"
  }
}

output "security_groups" {
  description = "Security group of each cluster, by cluster ID."
  value       = { for id, group in proxmox_virtual_environment_cluster_firewall_security_group.cluster : id => group.name }
}
