# Manages many clusters from one map. Terraform cannot order the instances of one block, so each wave has its own block.
terraform {
  required_version = ">= 1.11"
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

locals {
  waves = { for wave in [1, 2, 3] : wave => {
    for name, own in var.clusters : name => merge(var.defaults, own) if lookup(own, "wave", 1) == wave
  } }
}

module "wave_1" {
  source             = "./wave"
  issuer             = var.issuer
  issuer_password    = var.issuer_password
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
  restore_secrets    = var.restore_secrets
  snapshot_secrets   = var.snapshot_secrets
  rbac_passwords     = var.rbac_passwords
  clusters           = local.waves[1]
}

module "wave_2" {
  source             = "./wave"
  issuer             = var.issuer
  issuer_password    = var.issuer_password
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
  restore_secrets    = var.restore_secrets
  snapshot_secrets   = var.snapshot_secrets
  rbac_passwords     = var.rbac_passwords
  clusters           = local.waves[2]
  depends_on         = [module.wave_1]
}

module "wave_3" {
  source             = "./wave"
  issuer             = var.issuer
  issuer_password    = var.issuer_password
  restore_identity   = var.restore_identity
  restore_passphrase = var.restore_passphrase
  backup_secrets     = var.backup_secrets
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
