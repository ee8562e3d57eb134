# Manages many clusters from one map. Terraform cannot order the instances of one block, so each wave has its own block.
terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source  = "etcd-fleet/etcd"
      version = ">= 0.8.0"
    }
  }
}

locals {
  # The issuer of a new CA is partly unknown, and lookup returns an unknown value for any key of an object that contains it.
  # Issuers are therefore passed separately from the other settings.
  placed = { for name, own in var.clusters : name => merge({ wave = 1, issuer = null }, own) }
  waves = { for wave in [1, 2, 3] : wave => {
    for name, own in var.clusters : name => merge(var.defaults, { for key, value in own : key => value if key != "issuer" })
    if local.placed[name].wave == wave
  } }
  issuers = { for name, own in local.placed : name => [var.issuer, own.issuer][own.issuer == null ? 0 : 1] }

  # The password of the shared CA is never sent to another one.
  issuer_passwords = merge({ for name, own in local.placed : name => own.issuer == null ? var.issuer_password : null }, var.issuer_passwords)
}

module "wave_1" {
  source             = "./wave"
  issuers            = local.issuers
  issuer_passwords   = local.issuer_passwords
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
  secret_access_keys = var.secret_access_keys
  restore_secrets    = var.restore_secrets
  snapshot_secrets   = var.snapshot_secrets
  rbac_passwords     = var.rbac_passwords
  clusters           = local.waves[1]
}

module "wave_2" {
  source             = "./wave"
  issuers            = local.issuers
  issuer_passwords   = local.issuer_passwords
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
  secret_access_keys = var.secret_access_keys
  restore_secrets    = var.restore_secrets
  snapshot_secrets   = var.snapshot_secrets
  rbac_passwords     = var.rbac_passwords
  clusters           = local.waves[2]
  depends_on         = [module.wave_1]
}

module "wave_3" {
  source             = "./wave"
  issuers            = local.issuers
  issuer_passwords   = local.issuer_passwords
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
  secret_access_keys = var.secret_access_keys
  restore_secrets    = var.restore_secrets
  snapshot_secrets   = var.snapshot_secrets
  rbac_passwords     = var.rbac_passwords
  clusters           = local.waves[3]
  depends_on         = [module.wave_1, module.wave_2]
}

output "clusters" {
  description = "Outputs of the etcd-cluster module, by cluster name."
  value       = merge(module.wave_1.clusters, module.wave_2.clusters, module.wave_3.clusters)
}
