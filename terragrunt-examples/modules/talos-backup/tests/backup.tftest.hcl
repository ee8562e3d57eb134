mock_provider "etcd" {}

variables {
  talos = {
    name           = "luna"
    endpoints      = ["127.0.0.1"]
    ca_certificate = "-----BEGIN CERTIFICATE-----\ncm9vdA==\n-----END CERTIFICATE-----\n"
  }
  backup = {
    nodes      = { a = { host = "10.0.1.20" }, b = { host = "10.0.1.21" } }
    recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"]
    s3         = { bucket = "acme", region = "eu-central-1" }
  }
}

run "without_the_setting_nothing_is_scheduled" {
  command = plan
  variables {
    backup = null
  }
  assert {
    condition     = length(etcd_backup_schedule.this) == 0
    error_message = "backups must be optional"
  }
}

run "the_first_host_deletes_expired_backups" {
  command = plan
  variables {
    backup = merge(var.backup, { retention = { days = 3 } })
  }
  assert {
    condition     = [for name in ["node", "days", "daily"] : etcd_backup_schedule.this[0].retention[name]] == ["a", 3, 30]
    error_message = "one rule must not replace the other defaults"
  }
}

run "point_in_time_recovery_is_refused" {
  command = plan
  variables {
    backup = merge(var.backup, { point_in_time_recovery = {} })
  }
  expect_failures = [etcd_backup_schedule.this]
}
