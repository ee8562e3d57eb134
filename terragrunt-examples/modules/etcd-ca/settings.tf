variable "settings" {
  description = "The shared and the unit's own [settings](../settings), whole. They supply each variable that is left at its default."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors(try(var.settings.shared, {}), local.shared_blocks) == ""
    error_message = "In common/etcd.hcl:\n${provider::etcd::argument_errors(try(var.settings.shared, {}), local.shared_blocks)}"
  }
  validation {
    condition     = provider::etcd::argument_errors(try(var.settings.own, {}), local.blocks) == ""
    error_message = "In ca.hcl:\n${provider::etcd::argument_errors(try(var.settings.own, {}), local.blocks)}"
  }
}

variable "is_new" {
  description = "Whether the unit has never been applied. Only then are another unit's port, and a root_fingerprint without a restore, refused."
  type        = bool
  default     = false
}

module "settings" {
  source   = "../settings/etcd"
  count    = var.settings == null ? 0 : 1
  kind     = "ca"
  settings = var.settings
  is_new   = var.is_new
}

locals {
  settings = merge(one(module.settings[*].variables), {})

  # A setting replaces a variable that has its default. They are compared as JSON, because their types differ.
  defaults = { delete_data = "false", forget_unreachable = "false", timeouts = "{}" }
  ca = merge(local.variables, {
    for name in setintersection(keys(local.settings), keys(local.variables)) : name => local.settings[name]
    if jsonencode(local.variables[name]) == lookup(local.defaults, name, "null")
  })

  # These are separate, so that a caller can derive them from the module's outputs without a cycle.
  # A conditional would convert both values to one type.
  backup     = concat(var.backup[*], [lookup(local.settings, "backup", null)])[0]
  backup_key = concat(var.backup_key[*], [lookup(local.settings, "backup_key", null)])[0]

  variables = {
    active_node             = var.active_node
    certificate_domain      = var.certificate_domain
    default_lifetime        = var.default_lifetime
    delete_data             = var.delete_data
    forget_unreachable      = var.forget_unreachable
    import_certificate      = var.import_certificate
    import_certificate_file = var.import_certificate_file
    import_key_file         = var.import_key_file
    instance                = var.instance
    max_lifetime            = var.max_lifetime
    may_issue               = var.may_issue
    min_lifetime            = var.min_lifetime
    name                    = var.name
    nodes                   = var.nodes
    parent_root             = var.parent_root
    port                    = var.port
    provisioner_name        = var.provisioner_name
    read_only_user          = var.read_only_user
    restore                 = var.restore
    root_fingerprint        = var.root_fingerprint
    signed_chain            = var.signed_chain
    standbys_renew          = var.standbys_renew
    take_over_unit          = var.take_over_unit
    timeouts                = var.timeouts
  }
}

locals {
  deletion_protection = coalesce(var.deletion_protection, lookup(local.settings, "deletion_protection", true))
}
