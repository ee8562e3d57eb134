variable "hosts" {
  description = "The three members' IP addresses by node key, from \"1\" to \"3\"."
  type        = map(string)
}

variable "zones" {
  description = "The rack or availability zone of each host, by node key, such as { \"1\" = \"rack-a\", \"2\" = \"rack-b\", \"3\" = \"rack-c\" }."
  type        = map(string)
  default     = {}
}

variable "client_hosts" {
  description = "The hosts of the application, by node key."
  type        = map(string)
}

variable "bucket" {
  description = "A versioned bucket outside the hosts' failure domain."
  type        = object({ name = string, region = string, endpoint = optional(string), ca_certificate = optional(string) })
}

variable "recipients" {
  description = "Public keys from age-keygen. Keep the identities of `data` and `ca` off these hosts."
  type        = object({ data = string, ca = string, restore_test = string })
}

variable "access_key_ids" {
  description = "One access key for each policy in the guide \"Backup storage\"."
  type        = object({ write = string, delete = string, read = string, ca = string })
}

variable "secrets" {
  description = "The secrets of those keys, the restore test's identity, and the URL of a dead man's switch. Only an apply needs them."
  type = object({
    write    = optional(string)
    delete   = optional(string)
    read     = optional(string)
    ca       = optional(string)
    identity = optional(string)
    ping_url = optional(string)
  })
  default   = {}
  ephemeral = true
}

variable "read_only_user" {
  description = "The user of the nightly drift check. The guide \"Plan without root\" creates it."
  type        = string
  default     = null
}
