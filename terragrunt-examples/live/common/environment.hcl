# The environment variables that override settings. You need not read or edit this file.
locals {
  # The setting of each variable, by its file in this directory.
  variables = {
    etcd = {
      ETCD_DOWNLOAD_MIRROR    = "download_mirror"
      ETCD_SECRETS_DIRECTORY  = "secrets_directory"
      ETCD_PROTECTED          = "deletion_protection"
      ETCD_FORGET_UNREACHABLE = "forget_unreachable"
      ETCD_DELETE_DATA        = "delete_data"
      ETCD_RESTORE_LOST       = "restore_lost"

      # Only for a bucket without a region.
      AWS_REGION = "backup.s3.region"
    }
    clusters = { TALOS_PROTECTED = "deletion_protection" }
    proxmox  = { for name in ["endpoint", "ca_file", "fingerprint", "insecure"] : "PROXMOX_VE_${upper(name)}" => name }
    ssh      = { for name in ["user", "private_key_file", "known_hosts_file"] : "TG_SSH_${upper(name)}" => name }
    state    = { for name in ["directory", "bucket", "region", "endpoint", "encrypt"] : "TG_STATE_${upper(name)}" => name }
  }
  texts = { for name in keys(merge(values(local.variables)...)) : name => get_env(name, "") if get_env(name, "") != "" }

  # Ignoring one of these would apply the example's values, so each is refused with the setting that replaces it.
  removed = {
    ETCD_HOSTS                          = "nodes in common/etcd.hcl"
    ETCD_CA_HOSTS                       = "ca_nodes in common/etcd.hcl"
    ETCD_CA_ACTIVE_NODE                 = "ca_active_node in common/etcd.hcl"
    ETCD_BACKUP_RECIPIENTS              = "backup.recipients in common/etcd.hcl"
    ETCD_BACKUP_KMS_KEY_ID              = "backup.kms_key_id in common/etcd.hcl"
    ETCD_BACKUP_KMS_ENDPOINT            = "backup.kms_endpoint in common/etcd.hcl"
    ETCD_BACKUP_KMS_ACCESS_KEY_ID       = "backup.kms_credentials.access_key_id in common/etcd.hcl"
    ETCD_BACKUP_BUCKET                  = "backup.s3.bucket and backup.s3.region (it implied eu-central-1) in common/etcd.hcl"
    ETCD_BACKUP_ENDPOINT                = "backup.s3.endpoint in common/etcd.hcl"
    ETCD_BACKUP_PREFIX                  = "backup.s3.prefix in common/etcd.hcl"
    ETCD_BACKUP_CA_CERTIFICATE          = "backup.s3.ca_certificate in common/etcd.hcl"
    ETCD_BACKUP_ACCESS_KEY_ID           = "backup.s3.access_key_id in common/etcd.hcl"
    ETCD_RETENTION_ACCESS_KEY_ID        = "backup.retention.access_key_id in common/etcd.hcl"
    ETCD_RESTORE_TEST                   = "backup.rehearsal in common/etcd.hcl"
    ETCD_RESTORE_TEST_ACCESS_KEY_ID     = "backup.rehearsal.access_key_id in common/etcd.hcl"
    ETCD_RESTORE_TEST_KMS_ACCESS_KEY_ID = "backup.rehearsal.kms_credentials.access_key_id in common/etcd.hcl"
    ETCD_CA_BACKUP_RECIPIENTS           = "ca_backup.recipients in common/etcd.hcl"
    ETCD_CA_BACKUP_KMS_KEY_ID           = "ca_backup.kms_key_id in common/etcd.hcl"
    ETCD_RESTORE_KMS_ACCESS_KEY_ID      = "restore_kms.kms_credentials.access_key_id in common/etcd.hcl"
    ETCD_API_SERVERS                    = "api_servers in etcd/k8s/cluster.hcl"
    ETCD_PATRONI_HOSTS                  = "client_certificates.patroni and rbac.user.patroni in etcd/config/cluster.hcl"
    TALOS_FACTORY_URL                   = "factory_url in common/install-schematic.hcl"
    TALOS_BUILD_HOST                    = "build_host in common/install-schematic.hcl"
    TG_CONTAINER_ENGINE                 = "container_engine in common/install-schematic.hcl"
  }

  # With an unclear value, a protection stays on, and another switch is refused.
  protections = ["ETCD_PROTECTED", "TALOS_PROTECTED", "TG_STATE_ENCRYPT"]
  switches    = ["ETCD_DELETE_DATA", "ETCD_FORGET_UNREACHABLE", "ETCD_RESTORE_LOST", "PROXMOX_VE_INSECURE"]
  off         = ["false", "0", "no", "off"]

  # HCL has no function that raises an error, but a failed conversion prints its argument.
  refusal = [
    [
      for name, text in local.texts : tobool("Nothing was run, because ${name} is invalid. Set it to true or false, or unset it.")
      if contains(local.switches, name) && !contains(local.off, lower(text)) && text != "true"
    ],
    [
      for name, setting in local.removed : tobool("Nothing was run, because ${name} is no longer supported. Unset it, and set ${setting}.")
      if get_env(name, "") != ""
    ],
  ]

  overrides = {
    for file, names in local.variables : file => merge([
      for name, text in local.texts :
      { (names[name]) = [text, !contains(local.off, lower(text))][contains(concat(local.protections, local.switches), name) ? 1 : 0] }
      if contains(keys(names), name)
    ]...)
  }
  notes = {
    for file, names in local.variables :
    file => [for name in keys(local.texts) : "${name} (${file}: ${names[name]})" if contains(keys(names), name) && name != "AWS_REGION"]
  }
}
