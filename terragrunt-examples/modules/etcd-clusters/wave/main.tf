# Clusters that are applied in parallel. A failure in one does not stop the others.
terraform {
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

variable "clusters" {
  description = "Settings of the etcd-cluster module, by cluster name."
  type        = any
}

variable "issuers" {
  description = "The issuer of the etcd-cluster module, by cluster name."
  type        = any
  default     = {}
}

variable "issuer_passwords" {
  description = "The issuer_password of the etcd-cluster module, by cluster name."
  type        = map(string)
  default     = {}
  ephemeral   = true
}

variable "restore_passphrase" {
  description = "The passphrase that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "restore_identity" {
  description = "The age private key that decrypts the backup selected by restore."
  type        = string
  default     = null
  ephemeral   = true
}

variable "secret_access_keys" {
  description = "The secret_access_keys of the etcd-cluster module, for all clusters."
  type        = map(string)
  default     = {}
  ephemeral   = true
}

variable "backup_secrets" {
  description = "The backup_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "restore_secrets" {
  description = "The restore_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "snapshot_secrets" {
  description = "The snapshot_secrets of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
}

variable "rbac_passwords" {
  description = "The rbac_passwords of the etcd-cluster module, by cluster name."
  type        = map(map(string))
  default     = {}
  nullable    = false
  ephemeral   = true
}

module "cluster" {
  source   = "../../etcd-cluster"
  for_each = var.clusters

  name                      = each.key
  issuer                    = var.issuers[each.key]
  issuer_password           = lookup(var.issuer_passwords, each.key, null)
  restore_identity          = var.restore_identity
  restore_passphrase        = var.restore_passphrase
  secret_access_keys        = var.secret_access_keys
  backup_secrets            = lookup(var.backup_secrets, each.key, {})
  restore_secrets           = lookup(var.restore_secrets, each.key, {})
  snapshot_secrets          = lookup(var.snapshot_secrets, each.key, {})
  rbac_passwords            = lookup(var.rbac_passwords, each.key, {})
  restore                   = lookup(each.value, "restore", null)
  nodes                     = each.value.nodes
  api_servers               = lookup(each.value, "api_servers", {})
  etcd_version              = lookup(each.value, "etcd_version", null)
  client_port               = lookup(each.value, "client_port", null)
  peer_port                 = lookup(each.value, "peer_port", null)
  metrics_port              = lookup(each.value, "metrics_port", null)
  client_address            = lookup(each.value, "client_address", null)
  metrics_address           = lookup(each.value, "metrics_address", null)
  http_gateway              = lookup(each.value, "http_gateway", null)
  certificate_revocation    = lookup(each.value, "certificate_revocation", null)
  certificate_dir           = lookup(each.value, "certificate_dir", null)
  config_dir                = lookup(each.value, "config_dir", null)
  bin_dir                   = lookup(each.value, "bin_dir", null)
  certificate_domain        = lookup(each.value, "certificate_domain", null)
  client_admission          = lookup(each.value, "client_admission", null)
  defragmentation_hour      = lookup(each.value, "defragmentation_hour", null)
  data_dir                  = lookup(each.value, "data_dir", null)
  wal_dir                   = lookup(each.value, "wal_dir", null)
  server_sans               = lookup(each.value, "server_sans", null)
  take_over                 = lookup(each.value, "take_over", null)
  converge                  = lookup(each.value, "converge", null)
  retire                    = lookup(each.value, "retire", null)
  take_over_credentials     = lookup(each.value, "take_over_credentials", null)
  accept_losses             = lookup(each.value, "accept_losses", null)
  join_endpoints            = lookup(each.value, "join_endpoints", null)
  clients_moved             = lookup(each.value, "clients_moved", null)
  plaintext_client_port     = lookup(each.value, "plaintext_client_port", null)
  trusted_roots             = lookup(each.value, "trusted_roots", null)
  certificate_lifetime      = lookup(each.value, "certificate_lifetime", null)
  renewal_timers            = lookup(each.value, "renewal_timers", null)
  renew_trigger             = lookup(each.value, "renew_trigger", null)
  admin_user                = lookup(each.value, "admin_user", null)
  restart_trigger           = lookup(each.value, "restart_trigger", null)
  user                      = lookup(each.value, "user", null)
  release_sha256            = lookup(each.value, "release_sha256", null)
  heartbeat_interval_ms     = lookup(each.value, "heartbeat_interval_ms", null)
  election_timeout_ms       = lookup(each.value, "election_timeout_ms", null)
  snapshot_count            = lookup(each.value, "snapshot_count", null)
  quota_backend_bytes       = lookup(each.value, "quota_backend_bytes", null)
  auto_compaction_mode      = lookup(each.value, "auto_compaction_mode", null)
  auto_compaction_retention = lookup(each.value, "auto_compaction_retention", null)
  extra_options             = lookup(each.value, "extra_options", null)
  deletion_protection       = lookup(each.value, "deletion_protection", true)
  delete_data               = lookup(each.value, "delete_data", false)
  forget_unreachable        = lookup(each.value, "forget_unreachable", false)
  read_only_user            = lookup(each.value, "read_only_user", null)
  timeouts                  = lookup(each.value, "timeouts", {})
  backup                    = lookup(each.value, "backup", null)
  backup_schedule           = lookup(each.value, "backup_schedule", null)
  backup_key                = lookup(each.value, "backup_key", null)
  final_snapshot            = lookup(each.value, "final_snapshot", null)
  rbac                      = lookup(each.value, "rbac", null)
  client_certificates       = lookup(each.value, "client_certificates", {})
  signed_certificates       = lookup(each.value, "signed_certificates", {})
  snapshot                  = lookup(each.value, "snapshot", null)
}

output "clusters" {
  description = "Outputs of the etcd-cluster module, by cluster name."
  value       = module.cluster
}
