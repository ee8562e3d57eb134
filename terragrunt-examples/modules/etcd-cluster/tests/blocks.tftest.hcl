mock_provider "etcd" {
  mock_resource "etcd_backup_key" {
    defaults = {
      arn = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab"
    }
  }
  mock_resource "etcd_cluster" {
    defaults = {
      status           = "ready"
      endpoints_joined = "https://10.0.1.10:2379,https://10.0.1.11:2379"
      client_certificate = {
        ca_file          = "/etc/etcd/ssl/main-root_ca.crt"
        certificate_file = "/etc/etcd/ssl/etcd-k8s-1-client.crt"
        key_file         = "/etc/etcd/ssl/etcd-k8s-1-client.key"
      }
    }
  }
}

variables {
  name  = "k8s"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" }, "3" = { host = "10.0.1.12" } }
  issuer = {
    directory        = "/etc/step-ca"
    name             = "main"
    nodes            = []
    port             = 9000
    provisioner      = "etcd-provisioner"
    root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
    urls             = ["https://10.0.1.10:9000"]
  }
}

run "a_minimal_backup_is_compressed_and_implies_nothing_else" {
  command = plan
  variables {
    backup = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], s3 = { bucket = "acme", region = "eu-central-1" } }
  }
  assert {
    condition     = etcd_backup_schedule.this[0].compression == "zstd" && etcd_backup_schedule.this[0].retention == null && etcd_cluster.this.admin_user == null
    error_message = "The module must compress, and must not add a retention or an admin_user."
  }
}

run "blocks_reach_the_resources" {
  command = plan
  variables {
    backup = {
      recipients             = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      secrets_version        = 1
      s3                     = { bucket = "acme", endpoint = "https://minio.example:9000", access_key_id = "writer" }
      retention              = { node = "1", days = 2, daily = 7 }
      rehearsal              = { node = "2" }
      point_in_time_recovery = {}
      ping                   = {}
    }
    backup_secrets = { "s3.secret_access_key" = "secret", "ping.success_url" = "https://ping.example/k8s" }
    restore        = { from = "latest", s3 = { bucket = "acme", endpoint = "https://minio.example:9000", path_style = false } }
    final_snapshot = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], directory = "/snapshots" }
  }
  assert {
    condition     = etcd_backup_schedule.this[0].compression == "zstd" && etcd_cluster.this.final_snapshot.compression == "zstd"
    error_message = "New calls must compress."
  }
  assert {
    condition     = etcd_backup_schedule.this[0].retention.daily == 7 && etcd_backup_schedule.this[0].rehearsal.node == "2"
    error_message = "retention or rehearsal was dropped."
  }
  assert {
    condition     = etcd_backup_schedule.this[0].point_in_time_recovery != null && etcd_backup_schedule.this[0].ping != null
    error_message = "An empty block was dropped."
  }
  assert {
    condition     = etcd_cluster.this.restore.s3.path_style == false
    error_message = "restore.s3.path_style was dropped."
  }
}

run "a_backup_key_is_the_default_encryption" {
  command = plan
  variables {
    backup_key     = { alias = "etcd", decrypters = ["arn:aws:iam::111122223333:role/ci"] }
    backup         = { s3 = { bucket = "acme", region = "eu-central-1" } }
    final_snapshot = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], directory = "/snapshots" }
  }
  assert {
    condition     = etcd_backup_schedule.this[0].kms_key_id == output.backup_key_arn && output.backup_key_arn != null && etcd_cluster.this.final_snapshot.kms_key_id == null
    error_message = "The key must encrypt only what has no other encryption."
  }
}

run "rbac_implies_the_admin_user" {
  command = plan
  variables {
    rbac = {
      role = { app = { permission = [{ prefix = "/app/", access = "readwrite" }, { key = "/flag", access = "read" }] } }
      user = { app = { roles = ["app"] }, dashboard = { roles = ["app"], password_version = "1" } }
    }
    rbac_passwords      = { dashboard = "secret" }
    client_certificates = { app = { common_name = "app" } }
  }
  assert {
    condition     = etcd_cluster.this.admin_user == "root" && etcd_rbac.this[0].role["app"].permission[1].key == "/flag"
    error_message = "admin_user or a permission was dropped."
  }
  assert {
    condition     = etcd_client_certificate.this["app"].name == "k8s-app" && etcd_client_certificate.this["app"].deletion_protection
    error_message = "A certificate must inherit the cluster's name and protection."
  }
}

run "deletion_settings_may_be_null" {
  command = plan
  variables {
    delete_data         = null
    forget_unreachable  = null
    backup              = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], directory = "/backups" }
    client_certificates = { app = { common_name = "app" }, own = { common_name = "own", delete_data = true } }
  }
  assert {
    condition     = etcd_backup_schedule.this[0].forget_unreachable != true && etcd_client_certificate.this["app"].delete_data != true && etcd_client_certificate.this["own"].delete_data
    error_message = "null must select the provider's default, unless the block has its own setting."
  }
}

run "api_servers_follow_a_ca_rotation" {
  command = plan
  variables {
    api_servers = { "1" = { host = "10.0.1.21" } }
    issuer = {
      directory        = "/etc/step-ca"
      name             = "main"
      nodes            = []
      port             = 9000
      provisioner      = "etcd-provisioner"
      root_fingerprint = "b8ae151527982f885f9ad98334f258a37affcf57ddef18c397219e6a6ce4a63f"
      urls             = ["https://10.0.1.10:9000"]
    }
    trusted_roots = [
      <<-EOF
        -----BEGIN CERTIFICATE-----
        MIIBdTCCARugAwIBAgIUNPsWnbCew2Y6bcpcw2pHgewlNeswCgYIKoZIzj0EAwIw
        DzENMAsGA1UEAwwEcm9vdDAgFw0yNjEyMjYxNjI0MjZaGA8yMTI2MTIwMjE2MjQy
        NlowDzENMAsGA1UEAwwEcm9vdDBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABP/D
        6x371A1QtH/DNMfMAE1L6s//Us9hlwMh5OYiKs/2yKtuAjtwDExQnLEbbTclvuHR
        KcotDXgTTPKcWWsE/GajUzBRMB0GA1UdDgQWBBQ0ad9DhIcikOUgyNCIubso+I2e
        rTAfBgNVHSMEGDAWgBQ0ad9DhIcikOUgyNCIubso+I2erTAPBgNVHRMBAf8EBTAD
        AQH/MAoGCCqGSM49BAMCA0gAMEUCIQCOly2fTh79pagXFpIuqbmfRXWxKG0DhXsM
        iLog4jQgpwIgPrPP0yQcAl7vbXWDSMn7yg/rgMjTYmwNnXYFoLs7vIQ=
        -----END CERTIFICATE-----
      EOF
    ]
  }
  assert {
    condition     = etcd_client_certificate.api_servers[0].trusted_roots == tolist(var.trusted_roots)
    error_message = "The API servers must trust the same roots as the members."
  }
}

run "rejects_an_unknown_key_in_a_nested_block" {
  command = plan
  variables {
    restore = { from = "latest", s3 = { bucket = "acme", ca_cert = "PEM" } }
  }
  expect_failures = [var.restore]
}

run "rejects_a_block_that_is_not_an_object" {
  command = plan
  variables {
    backup = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], directory = "/backups", retention = 7 }
  }
  expect_failures = [var.backup]
}

run "rejects_a_secret_outside_the_ephemeral_variable" {
  command = plan
  variables {
    backup = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], s3 = { bucket = "acme", secret_access_key = "secret" } }
  }
  expect_failures = [var.backup]
}

run "rejects_a_secret_without_its_block" {
  command = plan
  variables {
    backup_secrets = { "ping.success_url" = "https://ping.example/k8s" }
  }
  expect_failures = [var.backup_secrets]
}

run "rejects_an_unknown_key_in_a_permission" {
  command = plan
  variables {
    rbac = { role = { app = { permission = [{ prefx = "/app/", access = "read" }] } } }
  }
  expect_failures = [var.rbac]
}

run "rejects_a_password_without_its_user" {
  command = plan
  variables {
    rbac_passwords = { dashboard = "secret" }
  }
  expect_failures = [var.rbac_passwords]
}

run "rejects_an_unknown_key_in_a_client_certificate" {
  command = plan
  variables {
    client_certificates = { app = { timeouts = { creat = "1m" } } }
  }
  expect_failures = [var.client_certificates]
}

run "signed_certificates_reach_the_output" {
  command = plan
  variables {
    signed_certificates = {
      app = {
        common_name = "app"
        csr         = <<-EOT
          -----BEGIN CERTIFICATE REQUEST-----
          MIGNMEECAQAwDjEMMAoGA1UEAwwDYXBwMCowBQYDK2VwAyEAj7rGU9ZOrwkPfEeh
          z0kH69LU6etV9O/57U1gL8l7/f2gADAFBgMrZXADQQA6Z+Fu9meUrktGAkgBJQWq
          dManYdTXUUUhQgkU7oO6Wb9i2gmLtyZi/9YamcD8SI5YB+Bo47UKxN4nOZo2YKsC
          -----END CERTIFICATE REQUEST-----
        EOT
      }
    }
  }
  assert {
    condition     = etcd_signed_certificate.this["app"].common_name == "app" && keys(output.signed_certificates) == ["app"]
    error_message = "common_name or the certificate was dropped."
  }
  assert {
    condition     = length(etcd_snapshot.this) == 0 && output.snapshot_location == null
    error_message = "A snapshot must be opt-in."
  }
}

run "a_snapshot_keeps_its_own_encryption" {
  command = plan
  variables {
    backup_key = { alias = "etcd", decrypters = ["arn:aws:iam::111122223333:role/ci"] }
    snapshot = {
      triggers   = { reason = "migration" }
      passphrase = {}
      s3         = { bucket = "acme", region = "eu-central-1", access_key_id = "writer" }
    }
    snapshot_secrets = { "s3.secret_access_key" = "secret", "passphrase.value" = "correct horse battery staple" }
  }
  assert {
    condition     = etcd_snapshot.this[0].kms_key_id == null && etcd_snapshot.this[0].compression == "zstd" && etcd_snapshot.this[0].triggers.reason == "migration"
    error_message = "A snapshot must compress, and keep its passphrase and triggers."
  }
  assert {
    condition     = output.snapshot_location == etcd_snapshot.this[0].location && output.signed_certificates == null
    error_message = "Only the snapshot must have an output."
  }
}
