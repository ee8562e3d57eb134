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

variable "talos_version" {
  description = "Talos version that the nodes should run, such as v1.13.9. Required for rolling_upgrades."
  type        = string
  default     = null
}

variable "health_checks" {
  description = "Whether an apply waits for the etcd member of each new control plane. Requires talosctl, jq and variables_file."
  type        = bool
  default     = false
  nullable    = false
}

variable "rolling_upgrades" {
  description = "Whether an apply upgrades, configures and reboots the nodes one at a time, with a health check between them. Requires talosctl, jq, variables_file and observation."
  type        = bool
  default     = false
  nullable    = false
  validation {
    condition     = !var.rolling_upgrades || can(regex("^v[0-9]+\\.[0-9]+\\.[0-9]+", var.talos_version))
    error_message = "rolling_upgrades requires a talos_version, such as v1.13.9."
  }
}

variable "health_timeout_seconds" {
  description = "How long to wait for a node to become healthy."
  type        = number
  default     = 900
  nullable    = false
  validation {
    condition     = can(regex("^[0-9]+$", var.health_timeout_seconds))
    error_message = "health_timeout_seconds must be a whole number."
  }
}

variable "settle_seconds" {
  description = "How long a changed node must stay healthy before the next one is changed. Pods restart some time after a change."
  type        = number
  default     = 30
  nullable    = false
  validation {
    condition     = can(regex("^[0-9]+$", var.settle_seconds))
    error_message = "settle_seconds must be a whole number."
  }
}

variable "drain_timeout" {
  description = "How long an upgrade may drain a node, such as 30m. It needs talosctl 1.13, whose default is 5m."
  type        = string
  default     = null
}

variable "allow_identity_change" {
  description = "Allows one change of the settings that identify the cluster, such as its endpoint. The plan that refuses the change prints the value."
  type        = string
  default     = null
}

variable "skip_snapshot" {
  description = "Whether to upgrade without the snapshot that a cluster with the setting backup takes first."
  type        = bool
  default     = false
  nullable    = false
}

variable "backup_secrets_file" {
  description = "Path of a file that sets backup_secrets of talos-backup, for that snapshot. A common.tfvars beside it can set secret_access_keys."
  type        = string
  default     = ""
  nullable    = false
}

variable "variables_file" {
  description = "Path of a private JSON file with nodes, machine_configurations and client_configuration, from which the scripts read them."
  type        = string
  default     = null
  validation {
    condition     = var.variables_file != null || !(var.health_checks || var.rolling_upgrades)
    error_message = "health_checks and rolling_upgrades require variables_file."
  }
}

variable "observation" {
  description = "What scripts/observe.sh found in the state and on the nodes."
  type = object({
    failure          = optional(string, "")
    is_bootstrapped  = optional(bool)
    first_attributes = optional(map(list(string)), {})
    was_applied      = optional(map(bool), {})
    rollout          = optional(object({ has_failed = bool, is_recorded = optional(bool, false), number = number }), { has_failed = false, number = 0 })
    unchanged        = optional(list(string), [])
    machines         = optional(map(string), {})
    waits            = optional(number, 0)
    snapshots        = optional(number, 0)
    cli              = optional(string, "tofu")
    nodes = optional(map(object({
      access        = optional(string, "configured")
      problem       = string
      talos_version = string
      schematic     = optional(string, "")
      hostname      = optional(string, "")
      change        = string
      is_voter      = bool
      members       = optional(list(object({ id = string, hostname = string })), [])
      awaits_reboot = bool
      has_staged    = optional(bool, false)
      is_adopted    = optional(bool, false)
    })), {})
  })
  default  = {}
  nullable = false
}

variable "applied_configurations" {
  description = "The machine configuration that scripts/observe.sh found in the state for each node. With it, a change of etcd's addresses is refused."
  type        = map(string)
  default     = {}
  sensitive   = true
}

variable "running_configurations" {
  description = "The machine configuration that scripts/observe.sh found on each node."
  type        = map(string)
  default     = {}
  sensitive   = true
}
