# The supported settings. A test compares them with the variables of the modules.
locals {
  names = {
    cluster = [
      "accept_losses", "admin_user", "api_servers", "auto_compaction_mode", "auto_compaction_retention", "backup", "backup_key",
      "backup_schedule", "bin_dir", "ca_unit", "certificate_dir", "certificate_domain", "certificate_lifetime",
      "certificate_revocation", "client_address", "client_admission", "client_certificates", "client_port", "clients_moved",
      "config_dir", "converge", "data_dir", "defragmentation_hour", "delete_data", "deletion_protection",
      "election_timeout_ms", "etcd_version", "extra_options", "final_snapshot", "forget_unreachable", "heartbeat_interval_ms",
      "http_gateway", "issuer", "join_endpoints", "metrics_address", "metrics_port", "name", "nodes", "peer_port",
      "plaintext_client_port", "quota_backend_bytes", "rbac", "read_only_user", "release_sha256", "renew_trigger",
      "renewal_timers", "restart_trigger", "restore", "retire", "server_sans", "signed_certificates", "snapshot", "snapshot_count",
      "take_over", "take_over_credentials", "timeouts", "trusted_roots", "user", "wal_dir",
    ]
    ca = [
      "active_node", "backup", "backup_key", "certificate_domain", "default_lifetime", "delete_data", "deletion_protection",
      "forget_unreachable", "import_certificate", "import_certificate_file", "import_key_file", "instance", "max_lifetime",
      "may_issue", "min_lifetime", "name", "nodes", "parent_root", "port", "provisioner_name", "read_only_user",
      "restore", "root_fingerprint", "signed_chain", "standbys_renew", "take_over_unit", "timeouts",
    ]
    secret = [
      "backup_secrets", "import_key", "issuer_password", "rbac_passwords", "restore_identity", "restore_passphrase",
      "restore_secrets", "secret_access_keys", "snapshot_secrets",
    ]

    # Shared settings that a CA inherits too, and those that exist only in common/etcd.hcl.
    both = ["delete_data", "deletion_protection", "forget_unreachable", "read_only_user"]
    shared = [
      "backup_directory", "ca_active_node", "ca_backup", "ca_nodes", "download_mirror", "first", "restore_kms", "secrets_directory",
      "secrets_version",
    ]

    # What the environment may override.
    switches = ["delete_data", "deletion_protection", "download_mirror", "forget_unreachable", "restore_lost", "secrets_directory"]
  }

  # These look like settings in common/etcd.hcl, so they may be helpers only if the setting that they suggest is there.
  suggested = {
    addresses     = "nodes", hosts = "nodes", ca_addresses = "ca_nodes", active_node = "ca_active_node"
    recipients    = "backup.recipients", kms_key = "backup.kms_key_id", bucket = "backup.s3.bucket", endpoint = "backup.s3.endpoint"
    ca_recipients = "ca_backup.recipients", ca_kms_key = "ca_backup.kms_key_id", protected = "deletion_protection"
    retention     = "backup.retention"
  }
  present = concat(
    keys(local.given.shared), formatlist("backup.%s", keys(local.written)), formatlist("backup.s3.%s", keys(local.bucket)),
    formatlist("ca_backup.%s", keys(local.ca_written)),
    can(local.literal.retention) ? ["backup.retention"] : [], # Null is a setting here: it keeps all backups.
  )
  unused_helpers = [
    for name, setting in local.suggested : "common/etcd.hcl sets ${name}, which is no setting. Set ${setting}, or rename that local."
    if contains(local.present, name) && !contains(local.present, setting)
  ]

  # Ignoring what an earlier tree passes would move members, lock out clients, or start a retention that deletes backups.
  removed_locals = {
    deletion              = "Rewrite that file with literal settings"
    password_only_clients = "Use client_admission"
    verify_client_name    = "Use client_admission"
  }
  outdated = concat(
    [
      for name, step in local.removed_locals : "common/etcd.hcl sets ${name}, which is no longer supported. ${step}, as the changelog describes."
      if contains(keys(local.given.shared), name)
    ],
    [
      for path in setsubtract(keys(local.given.overrides), concat(local.names.switches, ["backup.s3.region"])) :
      "An environment variable sets ${path}, which is no longer supported. Unset it, and write its value into common/etcd.hcl."
    ],
  )

  # These restrict a CA, so they must not be taken for helpers.
  misplaced_ca_settings = [
    for name in ["max_lifetime", "may_issue", "root_fingerprint"] : "${name} has no effect in common/etcd.hcl. Set it in ${local.file}."
    if local.is_ca && !can(local.own[name]) && length(setintersection(local.present, [name, "ca_${name}"])) > 0
  ]
}

module "names" {
  source = "../names"
  sections = [
    { file = local.file, names = setsubtract(keys(local.own), local.names.secret), supported = local.names[var.kind] },
    { file = "common/etcd.hcl", names = keys(local.given.shared), supported = concat(local.names.cluster, local.names.shared), has_helpers = true },
  ]
}
