# Terragrunt passes inputs in the environment, where an undeclared one is ignored. That would lock clients out.

variable "verify_client_name" {
  description = "Removed: use client_admission."
  type        = bool
  default     = null
  validation {
    condition     = var.verify_client_name == null
    error_message = "This variable no longer exists. Replace verify_client_name = false with client_admission = \"ca\"."
  }
}

variable "password_only_clients" {
  description = "Removed: use client_admission."
  type        = bool
  default     = null
  validation {
    condition     = var.password_only_clients == null
    error_message = "This variable no longer exists. Replace password_only_clients = true with client_admission = \"password\"."
  }
}
