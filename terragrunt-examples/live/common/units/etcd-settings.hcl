# The settings of an etcd cluster, which are ca_unit and the variables of modules/etcd-cluster. Other locals of common/etcd.hcl are helpers.
locals {
  names = [
    "accept_losses", "admin_user", "api_servers", "auto_compaction_mode", "auto_compaction_retention", "backup", "backup_key",
    "backup_schedule", "backup_secrets", "certificate_domain", "certificate_lifetime", "certificate_revocation",
    "client_admission", "client_certificates", "client_port", "clients_moved", "converge", "data_dir", "defragmentation_hour",
    "delete_data", "deletion_protection", "election_timeout_ms", "etcd_version", "extra_options", "final_snapshot",
    "forget_unreachable", "heartbeat_interval_ms", "hosts", "http_gateway", "issuer", "issuer_password", "join_endpoints",
    "metrics_address", "metrics_port", "name", "nodes", "password_only_clients", "peer_port", "plaintext_client_port",
    "protected", "quota_backend_bytes", "rbac", "rbac_passwords", "release_sha256", "renew_trigger", "renewal_timers",
    "restart_trigger", "restore", "restore_identity", "restore_passphrase", "restore_secrets", "retire", "server_sans",
    "signed_certificates", "snapshot", "snapshot_count", "snapshot_secrets", "take_over", "take_over_credentials", "timeouts",
    "trusted_roots", "user", "verify_client_name", "wal_dir",
    "bin_dir", "ca_unit", "certificate_dir", "config_dir", "read_only_user",
  ]

  # A cluster replaces these whole. Merging would add hosts or principals, or mix two sources of one thing.
  replaced = [
    "api_servers", "client_certificates", "final_snapshot", "hosts", "issuer", "nodes", "rbac", "release_sha256", "restore",
    "signed_certificates",
  ]
}
