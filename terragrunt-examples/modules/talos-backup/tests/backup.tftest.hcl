# OpenTofu cannot mock the null value of the attribute cluster. The real provider plans a creation on unreachable hosts.

variables {
  talos = {
    name           = "luna"
    endpoints      = ["127.0.0.1"]
    ca_certificate = "-----BEGIN CERTIFICATE-----\ncm9vdA==\n-----END CERTIFICATE-----\n"
  }
  secrets_recipients      = ["age1lggyhqrw2nlhcxprm67z43rta597azn8gknawjehu9d9dl0jq3yqqvfafg"]
  machine_secrets_version = "1"
}

run "without_the_setting_nothing_is_scheduled" {
  command = plan
  assert {
    condition     = length(etcd_backup_schedule.this) == 0
    error_message = "backups must be optional"
  }
}

run "the_first_host_deletes_expired_backups" {
  command = plan
  variables {
    backup = {
      nodes      = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" }, b = { host = "127.0.0.2", port = 1, address = "192.0.2.2" } }
      recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3         = { bucket = "acme", region = "eu-central-1" }
      retention  = { days = 3 }
    }
  }
  assert {
    condition     = [for name in ["node", "days", "daily"] : etcd_backup_schedule.this[0].retention[name]] == ["a", 3, 30]
    error_message = "one rule must not replace the other defaults"
  }
}

run "point_in_time_recovery_is_refused" {
  command = plan
  variables {
    backup = {
      nodes                  = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" }, b = { host = "127.0.0.2", port = 1, address = "192.0.2.2" } }
      recipients             = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3                     = { bucket = "acme", region = "eu-central-1" }
      point_in_time_recovery = {}
    }
  }
  expect_failures = [etcd_backup_schedule.this]
}

run "a_misspelt_secret_is_refused" {
  command = plan
  variables {
    backup_secrets = { "ping.sucess_url" = "https://monitor.test" }
  }
  expect_failures = [var.backup_secrets]
}

run "a_caller_that_passes_the_secrets_needs_recipients" {
  command = plan
  variables {
    secrets_recipients = []
    backup = {
      nodes      = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }
      recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3         = { bucket = "acme", region = "eu-central-1" }
    }
  }
  expect_failures = [etcd_backup_schedule.this, check.backups_restore_alone]
}

run "any_other_caller_is_warned_and_stores_nothing" {
  command = plan
  variables {
    secrets_recipients      = []
    machine_secrets_version = null
    backup = {
      nodes      = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }
      recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3         = { bucket = "acme", region = "eu-central-1" }
    }
  }
  expect_failures = [check.backups_restore_alone]
  assert {
    condition     = length(etcd_secrets_backup.this) == 0 && length(etcd_backup_schedule.this) == 1
    error_message = "an existing schedule must stay as it is"
  }
}

run "the_secrets_are_never_encrypted_to_a_recipient_of_the_backups" {
  command = plan
  variables {
    secrets_recipients = ["# backups\nage1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p\n"]
    backup = {
      nodes      = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }
      recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3         = { bucket = "acme", region = "eu-central-1" }
    }
  }
  expect_failures = [etcd_secrets_backup.this]
}

run "recipients_without_the_secrets_are_refused" {
  command = plan
  variables {
    machine_secrets_version = null
    backup = {
      nodes      = { a = { host = "127.0.0.1", port = 1, address = "192.0.2.1" } }
      recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
      s3         = { bucket = "acme", region = "eu-central-1" }
    }
  }
  expect_failures = [etcd_secrets_backup.this]
}
