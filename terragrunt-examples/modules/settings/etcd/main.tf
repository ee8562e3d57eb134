# Turns the files of live/etcd into the variables of etcd-cluster or etcd-ca. Each layer overrides the previous one: the
# defaults, common/etcd.hcl, the environment, and the unit's own file.

variable "kind" {
  description = "cluster or ca."
  type        = string
}

variable "settings" {
  description = "The variable settings of the calling module."
  type        = any
}

variable "is_new" {
  description = "The variable is_new of the calling module."
  type        = bool
  default     = false
}

locals {
  given = merge({ shared = {}, overrides = {}, own = {}, misplaced = [], clusters = {}, cas = {} }, var.settings)
  unit  = local.given.unit
  is_ca = var.kind == "ca"
  own   = local.given.own

  shared = merge(
    {
      nodes       = {}, backup = null, ca_backup = null, backup_directory = null
      restore_kms = null, restore_lost = false, secrets_version = 1
    },
    local.given.shared,
    { for name, value in local.given.overrides : name => value if contains(local.names.switches, name) },
  )

  # A CA runs on the first host, with a standby on the second. Each copy of etcd/ca has its own files and service.
  shared_keys = try(keys(local.shared.nodes), [])
  ca_nodes = try(coalesce(local.shared.ca_nodes), {
    for index, key in local.shared_keys : key => local.shared.nodes[key] if index < 2
  })
  ca_defaults = {
    for unit, own in merge(local.given.cas, { (local.unit) = local.own }) : unit => {
      name           = unit == "ca" ? "main" : unit
      instance       = unit == "ca" ? null : unit
      nodes          = local.ca_nodes
      active_node    = try(keys(own.nodes)[0], coalesce(local.shared.ca_active_node), keys(local.ca_nodes)[0], null)
      standbys_renew = true
    }
  }

  inherited = merge(
    local.is_ca ? null : { name = local.unit, final_snapshot = local.final_snapshot },
    { for name, value in local.shared : name => value if contains(local.is_ca ? local.names.both : local.names.cluster, name) },
    local.is_ca ? local.ca_defaults[local.unit] : null,
    { backup = local.inherited_backup },
  )

  # Merging these would add hosts or principals, or mix two sources of one thing.
  replaced = [
    "api_servers", "client_certificates", "final_snapshot", "issuer", "nodes", "rbac", "release_sha256", "restore",
    "signed_certificates",
  ]
  merged = module.merge.merged
}

module "merge" {
  source   = "../"
  shared   = local.inherited
  own      = local.own
  replaced = concat(local.replaced, local.is_ca && can(local.own.backup.s3.bucket) ? ["s3"] : [])
}

output "variables" {
  description = "Values for the variables of the calling module."
  value = merge(local.merged, { backup = local.backup, restore = local.restore }, {
    for name in setintersection(keys(local.merged), ["extra_options", "timeouts"]) :
    name => { for key, value in local.merged[name] : key => value if value != null }
  })

  precondition {
    condition     = length(local.refusals) == 0
    error_message = join("\n", local.refusals)
  }
}
