# Object variables have the type any, because an object type drops unknown keys. These are the keys that they accept.
locals {
  blocks = {
    backup                = { block = "etcd_backup_schedule", except = ["cluster", "issuer", "talos"] }
    backup_key            = { block = "etcd_backup_key" }
    client_certificates   = { block = "etcd_client_certificate", except = ["cluster"], is_map = true }
    final_snapshot        = { block = "etcd_cluster.final_snapshot" }
    issuer                = { block = "etcd_cluster.issuer" }
    rbac                  = { block = "etcd_rbac", except = ["cluster", "roles", "users", "password_versions"] }
    restore               = { block = "etcd_cluster.restore" }
    restore_kms           = { block = "etcd_cluster.restore" }
    signed_certificates   = { block = "etcd_signed_certificate", except = ["cluster"], is_map = true }
    snapshot              = { block = "etcd_snapshot", except = ["cluster", "talos"] }
    take_over_credentials = { block = "etcd_cluster.take_over_credentials" }
    timeouts              = { block = "etcd_cluster.timeouts" }
  }
  secrets = {
    restore = ["s3.secret_access_key", "kms_credentials.secret_access_key"]
    backup = [
      "s3.secret_access_key", "kms_credentials.secret_access_key", "passphrase.value", "retention.secret_access_key",
      "rehearsal.identity", "rehearsal.secret_access_key", "rehearsal.kms_credentials.secret_access_key", "ping.success_url",
      "ping.failure_url", "ping.rehearsal_url", "proxy.url", "proxy.no_proxy",
    ]
    snapshot = ["s3.secret_access_key", "kms_credentials.secret_access_key", "passphrase.value"]
  }
}
