# The keys that each object variable accepts. These variables have the type any, because the conversion to an object type
# drops unknown keys. A test compares the lists with the provider's schema.
locals {
  keys = {
    "issuer"                = ["name", "urls", "root_fingerprint", "provisioner", "directory", "port", "nodes"]
    "issuer.nodes"          = ["key", "host", "port", "user", "ssh_profile", "host_key"]
    "take_over_credentials" = ["certificate_file", "key_file"]

    "restore" = [
      "from", "to_time", "to_revision", "trigger", "gone_nodes", "cluster", "kms_region", "kms_endpoint",
      "stream_through_controller", "s3", "kms_credentials",
    ]
    "restore.s3"              = ["bucket", "prefix", "region", "endpoint", "path_style", "ca_certificate", "access_key_id"]
    "restore.kms_credentials" = ["access_key_id"]
    "restore_secrets"         = ["s3.secret_access_key", "kms_credentials.secret_access_key"]

    "final_snapshot" = ["recipients", "kms_key_id", "kms_region", "kms_endpoint", "compression", "directory", "s3"]
    "final_snapshot.s3" = [
      "bucket", "prefix", "region", "endpoint", "path_style", "ca_certificate", "server_side_encryption", "sse_kms_key_id",
    ]

    "backup" = [
      "name", "nodes", "enabled", "schedule", "recipients", "kms_key_id", "kms_region", "kms_endpoint", "compression", "directory",
      "secrets_version", "deletion_protection", "delete_data", "forget_unreachable", "read_only_user", "s3", "kms_credentials", "passphrase",
      "retention", "rehearsal", "point_in_time_recovery", "ping", "proxy", "timeouts",
    ]
    "backup.s3" = [
      "bucket", "prefix", "region", "endpoint", "path_style", "ca_certificate", "server_side_encryption", "sse_kms_key_id",
      "access_key_id",
    ]
    "backup.kms_credentials"           = ["access_key_id"]
    "backup.passphrase"                = []
    "backup.retention"                 = ["node", "days", "keep_last", "hourly", "daily", "weekly", "monthly", "delete_versions", "access_key_id"]
    "backup.rehearsal"                 = ["node", "schedule", "access_key_id", "kms_credentials"]
    "backup.rehearsal.kms_credentials" = ["access_key_id"]
    "backup.point_in_time_recovery"    = ["interval", "days"]
    "backup.ping"                      = []
    "backup.proxy"                     = []
    "backup.timeouts"                  = ["create", "read", "update", "delete"]
    "backup_secrets" = [
      "s3.secret_access_key", "kms_credentials.secret_access_key", "passphrase.value", "retention.secret_access_key",
      "rehearsal.identity", "rehearsal.secret_access_key", "rehearsal.kms_credentials.secret_access_key", "ping.success_url",
      "ping.failure_url", "ping.rehearsal_url", "proxy.url", "proxy.no_proxy",
    ]

    "backup_key" = [
      "alias", "encrypters", "decrypters", "region", "endpoint", "rotation_days", "deletion_days", "tags", "deletion_protection",
    ]

    "rbac"                 = ["enabled", "nodes", "role", "user", "timeouts"]
    "rbac.role"            = ["permission"]
    "rbac.role.permission" = ["access", "prefix", "key", "range_end"]
    "rbac.user"            = ["roles", "password_version"]
    "rbac.timeouts"        = ["create", "read", "update", "delete"]

    "client_certificates" = [
      "name", "nodes", "common_name", "sans", "user", "group", "key_mode", "ca_file", "certificate_file", "key_file",
      "certificate_lifetime", "renewal_timers", "renew_trigger", "reload_unit", "revoke_on_destroy", "trusted_roots",
      "deletion_protection", "delete_data", "forget_unreachable", "read_only_user", "timeouts",
    ]
    "client_certificates.timeouts" = ["create", "read", "update", "delete"]

    "signed_certificates" = ["csr", "common_name", "certificate_lifetime", "renew_trigger", "revoke_on_destroy"]

    "snapshot" = [
      "triggers", "nodes", "recipients", "kms_key_id", "kms_region", "kms_endpoint", "compression", "directory", "node", "s3",
      "kms_credentials", "passphrase",
    ]
    "snapshot.s3" = [
      "bucket", "prefix", "region", "endpoint", "path_style", "ca_certificate", "server_side_encryption", "sse_kms_key_id",
      "access_key_id",
    ]
    "snapshot.kms_credentials" = ["access_key_id"]
    "snapshot.passphrase"      = []
    "snapshot_secrets"         = ["s3.secret_access_key", "kms_credentials.secret_access_key", "passphrase.value"]
  }
}
