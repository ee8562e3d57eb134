mock_provider "etcd" {
  mock_resource "etcd_step_ca" {
    defaults = {
      status           = "ready"
      root_fingerprint = "abababababababababababababababababababababababababababababababab"
    }
  }
}

run "a_ca_is_protected_by_itself" {
  variables {
    name  = "main"
    nodes = { "1" = { host = "10.0.1.10" } }
  }
  assert {
    condition     = etcd_step_ca.this.deletion_protection
    error_message = "deletion protection must be enabled by default"
  }
}

run "a_restore_gets_the_pinned_root" {
  command = plan
  variables {
    name             = "main"
    nodes            = { "1" = { host = "10.0.1.10" } }
    root_fingerprint = "ABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABABAB"
    restore          = { from = "latest", s3 = { bucket = "acme", region = "eu-central-1" } }
  }
  assert {
    condition     = etcd_step_ca.this.restore.root_fingerprint == var.root_fingerprint
    error_message = "Any writer of the bucket could choose the root."
  }
}

run "warns_about_the_pin_of_another_root" {
  command = plan
  variables {
    name             = "main"
    nodes            = { "1" = { host = "10.0.1.10" } }
    root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
  }
  expect_failures = [check.root_fingerprint]
}

run "requires_nodes" {
  command = plan
  variables {
    name  = "main"
    nodes = null
  }
  expect_failures = [var.nodes]
}

run "rejects_an_unknown_key_in_a_nested_block" {
  command = plan
  variables {
    name   = "main"
    nodes  = { "1" = { host = "10.0.1.10" } }
    backup = { recipients = ["age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"], s3 = { bucket = "acme", regoin = "eu-central-1" } }
  }
  expect_failures = [var.backup]
}
