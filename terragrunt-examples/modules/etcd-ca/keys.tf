# Object variables have the type any, because an object type drops unknown keys. These are the keys that they accept.
locals {
  blocks = {
    backup     = { block = "etcd_backup_schedule", except = ["cluster", "issuer", "talos"] }
    backup_key = { block = "etcd_backup_key" }
    restore    = { block = "etcd_step_ca.restore" }
    timeouts   = { block = "etcd_step_ca.timeouts" }
  }
  shared_blocks = { backup = local.blocks.backup, ca_backup = local.blocks.backup }
  secrets = {
    restore = ["s3.secret_access_key", "kms_credentials.secret_access_key"]
    backup = [
      "s3.secret_access_key", "kms_credentials.secret_access_key", "passphrase.value", "retention.secret_access_key",
      "rehearsal.identity", "rehearsal.secret_access_key", "rehearsal.kms_credentials.secret_access_key", "ping.success_url",
      "ping.failure_url", "ping.rehearsal_url", "proxy.url", "proxy.no_proxy",
    ]
  }
}
