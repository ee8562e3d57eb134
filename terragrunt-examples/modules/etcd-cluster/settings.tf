variable "settings" {
  description = "The shared and the unit's own [settings](../settings), whole. They supply each variable that is left at its default."
  type        = any
  default     = null
  validation {
    condition     = provider::etcd::argument_errors(try(var.settings.shared, {}), local.blocks) == ""
    error_message = "In common/etcd.hcl:\n${provider::etcd::argument_errors(try(var.settings.shared, {}), local.blocks)}"
  }
  validation {
    condition     = provider::etcd::argument_errors(try(var.settings.own, {}), local.blocks) == ""
    error_message = "In cluster.hcl:\n${provider::etcd::argument_errors(try(var.settings.own, {}), local.blocks)}"
  }
}

variable "is_new" {
  description = "Whether the unit has never been applied. Only then is a port refused that another unit of settings has."
  type        = bool
  default     = false
}

module "settings" {
  source   = "../settings/etcd"
  count    = var.settings == null ? 0 : 1
  kind     = "cluster"
  settings = var.settings
  is_new   = var.is_new
}

locals {
  settings = merge(one(module.settings[*].variables), {})

  # A setting replaces a variable that has its default. They are compared as JSON, because their types differ.
  defaults = { delete_data = "false", forget_unreachable = "false", timeouts = "{}" }
  cluster = merge(local.variables, {
    for name in setintersection(keys(local.settings), keys(local.variables)) : name => local.settings[name]
    if jsonencode(local.variables[name]) == lookup(local.defaults, name, "null")
  })

  # These are separate, so that a caller can derive them from the module's outputs without a cycle.
  # A conditional would convert both values to one type.
  backup              = concat(var.backup[*], [lookup(local.settings, "backup", null)])[0]
  backup_schedule     = concat(var.backup_schedule[*], [lookup(local.settings, "backup_schedule", null)])[0]
  backup_key          = concat(var.backup_key[*], [lookup(local.settings, "backup_key", null)])[0]
  snapshot            = concat(var.snapshot[*], [lookup(local.settings, "snapshot", null)])[0]
  api_servers         = [var.api_servers, lookup(local.settings, "api_servers", {})][length(var.api_servers) > 0 ? 0 : 1]
  client_certificates = merge(lookup(local.settings, "client_certificates", {}), var.client_certificates)
  signed_certificates = merge(lookup(local.settings, "signed_certificates", {}), var.signed_certificates)

  variables = {
    accept_losses             = var.accept_losses
    admin_user                = var.admin_user
    auto_compaction_mode      = var.auto_compaction_mode
    auto_compaction_retention = var.auto_compaction_retention
    bin_dir                   = var.bin_dir
    certificate_dir           = var.certificate_dir
    certificate_domain        = var.certificate_domain
    certificate_lifetime      = var.certificate_lifetime
    certificate_revocation    = var.certificate_revocation
    client_admission          = var.client_admission
    client_port               = var.client_port
    clients_moved             = var.clients_moved
    config_dir                = var.config_dir
    converge                  = var.converge
    data_dir                  = var.data_dir
    defragmentation_hour      = var.defragmentation_hour
    delete_data               = var.delete_data
    election_timeout_ms       = var.election_timeout_ms
    etcd_version              = var.etcd_version
    extra_options             = var.extra_options
    final_snapshot            = var.final_snapshot
    forget_unreachable        = var.forget_unreachable
    heartbeat_interval_ms     = var.heartbeat_interval_ms
    http_gateway              = var.http_gateway
    join_endpoints            = var.join_endpoints
    client_address            = var.client_address
    metrics_address           = var.metrics_address
    metrics_port              = var.metrics_port
    name                      = var.name
    nodes                     = var.nodes
    peer_port                 = var.peer_port
    plaintext_client_port     = var.plaintext_client_port
    quota_backend_bytes       = var.quota_backend_bytes
    rbac                      = var.rbac
    read_only_user            = var.read_only_user
    release_sha256            = var.release_sha256
    renew_trigger             = var.renew_trigger
    renewal_timers            = var.renewal_timers
    restart_trigger           = var.restart_trigger
    restore                   = var.restore
    retire                    = var.retire
    server_sans               = var.server_sans
    snapshot_count            = var.snapshot_count
    take_over                 = var.take_over
    take_over_credentials     = var.take_over_credentials
    timeouts                  = var.timeouts
    trusted_roots             = var.trusted_roots
    user                      = var.user
    wal_dir                   = var.wal_dir
  }
}

locals {
  deletion_protection = coalesce(var.deletion_protection, lookup(local.settings, "deletion_protection", true))
}
