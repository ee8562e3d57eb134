# The environment variables that override settings. You need not read or edit this file.
locals {
  # The setting of each variable, by its file in this directory, or by its unit in etcd.
  variables = {
    etcd = {
      ETCD_HOSTS                          = "nodes"
      ETCD_CA_HOSTS                       = "ca_nodes"
      ETCD_CA_ACTIVE_NODE                 = "ca_active_node"
      ETCD_DOWNLOAD_MIRROR                = "download_mirror"
      ETCD_SECRETS_DIRECTORY              = "secrets_directory"
      ETCD_PROTECTED                      = "deletion_protection"
      ETCD_FORGET_UNREACHABLE             = "forget_unreachable"
      ETCD_DELETE_DATA                    = "delete_data"
      ETCD_BACKUP_RECIPIENTS              = "backup.recipients"
      ETCD_BACKUP_KMS_KEY_ID              = "backup.kms_key_id"
      ETCD_BACKUP_KMS_ENDPOINT            = "backup.kms_endpoint"
      ETCD_BACKUP_KMS_ACCESS_KEY_ID       = "backup.kms_credentials"
      ETCD_BACKUP_BUCKET                  = "backup.s3.bucket"
      ETCD_BACKUP_ENDPOINT                = "backup.s3.endpoint"
      ETCD_BACKUP_PREFIX                  = "backup.s3.prefix"
      ETCD_BACKUP_CA_CERTIFICATE          = "backup.s3.ca_certificate"
      ETCD_BACKUP_ACCESS_KEY_ID           = "backup.s3.access_key_id"
      AWS_REGION                          = "backup.s3.region"
      ETCD_RETENTION_ACCESS_KEY_ID        = "backup.retention.access_key_id"
      ETCD_RESTORE_TEST                   = "backup.rehearsal"
      ETCD_RESTORE_TEST_ACCESS_KEY_ID     = "backup.rehearsal.access_key_id"
      ETCD_RESTORE_TEST_KMS_ACCESS_KEY_ID = "backup.rehearsal.kms_credentials"
      ETCD_CA_BACKUP_RECIPIENTS           = "ca_backup.recipients"
      ETCD_CA_BACKUP_KMS_KEY_ID           = "ca_backup.kms_key_id"
      ETCD_RESTORE_KMS_ACCESS_KEY_ID      = "restore_kms.kms_credentials"
      ETCD_RESTORE_LOST                   = "restore_lost"
    }
    "etcd/k8s"        = { ETCD_API_SERVERS = "api_servers" }
    "etcd/config"     = { ETCD_PATRONI_HOSTS = "client_certificates.patroni" }
    clusters          = { TALOS_PROTECTED = "deletion_protection" }
    install-schematic = { TALOS_FACTORY_URL = "factory_url", TALOS_BUILD_HOST = "build_host", TG_CONTAINER_ENGINE = "container_engine" }
    proxmox           = { for name in ["endpoint", "ca_file", "fingerprint", "insecure"] : "PROXMOX_VE_${upper(name)}" => name }
    ssh               = { for name in ["user", "private_key_file", "known_hosts_file"] : "TG_SSH_${upper(name)}" => name }
    state             = { for name in ["directory", "bucket", "region", "endpoint", "encrypt"] : "TG_STATE_${upper(name)}" => name }
  }
  texts = { for name in keys(merge(values(local.variables)...)) : name => get_env(name, "") if get_env(name, "") != "" }

  # With an unclear value, a protection stays on, and another switch is refused.
  protections = ["ETCD_PROTECTED", "TALOS_PROTECTED", "TG_STATE_ENCRYPT"]
  switches    = ["ETCD_DELETE_DATA", "ETCD_FORGET_UNREACHABLE", "ETCD_RESTORE_LOST", "ETCD_RESTORE_TEST", "PROXMOX_VE_INSECURE"]
  is_on       = { for name, text in local.texts : name => !contains(["false", "0", "no", "off"], lower(text)) }
  invalid     = [for name, text in local.texts : name if contains(local.switches, name) && local.is_on[name] && text != "true"]

  # HCL has no function that raises an error, but a failed conversion prints its argument.
  refusal = [for name in local.invalid : tobool("Nothing was run, because ${name} is invalid. Set it to true or false, or unset it.")]

  hosts = merge(
    { for name, text in local.texts : name => split(",", text) if endswith(name, "_HOSTS") },
    { for name, text in local.texts : name => compact(split(",", text)) if name == "ETCD_API_SERVERS" },
  )
  values = merge(
    local.texts,
    { for name, is_on in local.is_on : name => is_on if contains(concat(local.protections, local.switches), name) },
    { for name, hosts in local.hosts : name => { for index, host in hosts : index + 1 => { host = host } } },
    { for name, text in local.texts : name => compact(split(",", text)) if endswith(name, "_RECIPIENTS") },
    { for name, text in local.texts : name => { access_key_id = text } if endswith(name, "_KMS_ACCESS_KEY_ID") },
  )
  set = { for file, names in local.variables : file => { for name, setting in names : name => setting if can(local.texts[name]) } }

  # Patroni's hosts need a certificate and a user.
  config = try(read_terragrunt_config("../etcd/config/cluster.hcl").locals, {})
  patroni = !can(local.texts.ETCD_PATRONI_HOSTS) ? null : {
    client_certificates = merge(lookup(local.config, "client_certificates", {}), {
      patroni = merge(
        try(local.config.client_certificates.patroni, { common_name = "", user = "postgres" }),
        { nodes = local.values.ETCD_PATRONI_HOSTS },
      )
    })
    rbac = merge(lookup(local.config, "rbac", {}), {
      user = merge({ patroni = { roles = ["patroni"], password_version = "1" } }, try(local.config.rbac.user, {}))
    })
  }

  overrides = merge(
    { for file, names in local.set : file => { for name, setting in names : setting => local.values[name] } },
    { "etcd/config" = local.patroni },
  )
  notes = { for file, names in local.set : file => [for name, setting in names : "${name} (${file}: ${setting})"] }
}
