# Terragrunt's deep merge concatenates lists, and would add the shared hosts to a cluster's own. This one merges only maps:
# { backup = { s3 = A, recipients = [B] } } and { backup = { recipients = [C] } } keep A and C.

variable "shared" {
  description = "The settings of all clusters."
  type        = any
}

variable "own" {
  description = "The settings of one cluster."
  type        = any
}

variable "replaced" {
  description = "Names of the maps that a cluster replaces whole, at any depth."
  type        = list(string)
}

locals {
  maps = {
    for name, map in var.own : name => merge(var.shared[name], map, {
      for key, block in map : key => merge(var.shared[name][key], block)
      if !contains(var.replaced, key) && can(keys(block)) && can(keys(var.shared[name][key]))
    })
    if !contains(var.replaced, name) && can(keys(map)) && can(keys(var.shared[name]))
  }
}

output "merged" {
  description = "The cluster's settings, without those that are null."
  value       = { for name, value in merge(var.shared, var.own, local.maps) : name => value if value != null }
}
