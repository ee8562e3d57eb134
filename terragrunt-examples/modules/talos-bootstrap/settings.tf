variable "settings" {
  description = "The shared and the cluster's own [settings](../settings), whole. The module refuses their mistakes, and reads network.ipv6, backup, drain_timeout and allow_identity_change."
  type        = any
  default     = null
}

module "settings" {
  source   = "../settings/talos"
  count    = var.settings == null ? 0 : 1
  settings = var.settings
}
