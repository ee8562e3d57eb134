variable "settings" {
  description = "The [settings](../settings) of all clusters. The module refuses two clusters with one ID, name or network."
  type        = any
  default     = null
}

module "settings" {
  source   = "../settings/talos"
  count    = var.settings == null ? 0 : 1
  settings = var.settings
}
