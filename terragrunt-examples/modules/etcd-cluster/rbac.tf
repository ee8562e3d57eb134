variable "rbac" {
  description = "Arguments and blocks of etcd_rbac. role and user are maps by name, and a role's permission is a list. If null, users and roles are not managed."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors({ rbac = var.rbac }, local.blocks) == ""
    error_message = nonsensitive(provider::etcd::argument_errors({ rbac = var.rbac }, local.blocks))
  }
}

variable "rbac_passwords" {
  description = "Passwords by user name. Each of these users needs a password_version in rbac."
  type        = map(string)
  default     = {}
  nullable    = false
  ephemeral   = true
  validation {
    condition     = length(setsubtract(keys(var.rbac_passwords), try(keys(local.cluster.rbac.user), []))) == 0
    error_message = "rbac_passwords has a password for a user that rbac.user lacks."
  }
}

resource "etcd_rbac" "this" {
  count = local.cluster.rbac == null ? 0 : 1

  cluster = etcd_cluster.this.cluster
  enabled = try(local.cluster.rbac.enabled, null)
  nodes   = try(local.cluster.rbac.nodes, null)

  # Labels must be known, but validation treats every variable as unknown. Reading an attribute of a key succeeds only if the
  # key is unknown, so the placeholder is used only then.
  dynamic "role" {
    for_each = try(merge(local.cluster.rbac.role, {}), {})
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
    for_each = try(merge(local.cluster.rbac.user, {}), {})
    labels   = [try([user.key.unknown, "unknown"][1], user.key)]
    content {
      roles            = user.value.roles
      password_version = try(user.value.password_version, null)
      password         = lookup(var.rbac_passwords, user.key, null)
    }
  }

  dynamic "timeouts" {
    for_each = try(local.cluster.rbac.timeouts[*], [])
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
