variable "issuer" {
  description = "Deprecated: use issuers. The CA of each cluster that has no entry there."
  type        = any
  default     = null
}

variable "issuer_password" {
  description = "Deprecated: use issuer_passwords. The password for each cluster that has no entry there."
  type        = string
  default     = null
  ephemeral   = true
}
