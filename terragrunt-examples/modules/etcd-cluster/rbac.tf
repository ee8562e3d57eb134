variable "rbac" {
  description = "Arguments and blocks of etcd_rbac. role and user are maps by name, and a role's permission is a list. If null, users and roles are not managed."
  type        = any
  default     = null
  validation {
    condition     = try(length(setsubtract(keys(var.rbac), local.keys["rbac"])) == 0, var.rbac == null)
    error_message = "rbac must be an object with only these keys: ${join(", ", local.keys["rbac"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.rbac), local.keys["rbac"]))}.", "")}"
  }
  validation {
    condition = try(
      alltrue([for role in values(var.rbac.role) : length(setsubtract(keys(role), local.keys["rbac.role"])) == 0]),
      try(var.rbac.role, null) == null,
    )
    error_message = "rbac.role must be a map of objects with only these keys: ${join(", ", local.keys["rbac.role"])}."
  }
  validation {
    condition = alltrue([
      for role in try(values(var.rbac.role), []) : try(
        alltrue([for permission in concat(role.permission, []) : length(setsubtract(keys(permission), local.keys["rbac.role.permission"])) == 0]),
        try(role.permission, null) == null,
      )
    ])
    error_message = "The permission of a role in rbac must be a list of objects with only these keys: ${join(", ", local.keys["rbac.role.permission"])}."
  }
  validation {
    condition = try(
      alltrue([for user in values(var.rbac.user) : length(setsubtract(keys(user), local.keys["rbac.user"])) == 0]),
      try(var.rbac.user, null) == null,
    )
    error_message = "rbac.user must be a map of objects with only these keys: ${join(", ", local.keys["rbac.user"])}. Set passwords in rbac_passwords."
  }
  validation {
    condition     = try(length(setsubtract(keys(var.rbac.timeouts), local.keys["rbac.timeouts"])) == 0, try(var.rbac.timeouts, null) == null)
    error_message = "rbac.timeouts must be an object with only these keys: ${join(", ", local.keys["rbac.timeouts"])}.${try(" Unknown: ${join(", ", setsubtract(keys(var.rbac.timeouts), local.keys["rbac.timeouts"]))}.", "")}"
  }
}

variable "rbac_passwords" {
  description = "Passwords by user name. Each of these users needs a password_version in rbac."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.rbac_passwords), try(keys(var.rbac.user), []))) == 0
    error_message = "rbac_passwords has a password for a user that rbac.user lacks."
  }
}

resource "etcd_rbac" "this" {
  count = var.rbac == null ? 0 : 1

  cluster = etcd_cluster.this.cluster
  enabled = try(var.rbac.enabled, null)
  nodes   = try(var.rbac.nodes, null)

  # Labels must be known, but validation treats every variable as unknown. Reading an attribute of a key succeeds only if the
  # key is unknown, so the placeholder is used only then.
  dynamic "role" {
    for_each = try(merge(var.rbac.role, {}), {})
    labels   = [try([role.key.unknown, "unknown"][1], role.key)]
    content {
      dynamic "permission" {
        for_each = try(role.value.permission[*], [])
        content {
          access    = permission.value.access
          prefix    = try(permission.value.prefix, null)
          key       = try(permission.value.key, null)
          range_end = try(permission.value.range_end, null)
        }
      }
    }
  }

  dynamic "user" {
    for_each = try(merge(var.rbac.user, {}), {})
    labels   = [try([user.key.unknown, "unknown"][1], user.key)]
    content {
      roles            = user.value.roles
      password_version = try(user.value.password_version, null)
      password         = lookup(var.rbac_passwords, user.key, null)
    }
  }

  dynamic "timeouts" {
    for_each = try(var.rbac.timeouts[*], [])
    content {
      create = try(timeouts.value.create, null)
      read   = try(timeouts.value.read, null)
      update = try(timeouts.value.update, null)
      delete = try(timeouts.value.delete, null)
    }
  }

  # Clients get their identities before authentication is enabled.
  depends_on = [etcd_client_certificate.this]
}
