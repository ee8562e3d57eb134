mock_provider "etcd" {
  mock_resource "etcd_step_ca" {
    defaults = {
      status = "ready"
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

run "deprecated_variables_keep_their_meaning" {
  command = plan
  variables {
    name      = "main"
    hosts     = { "1" = "10.0.1.10" }
    protected = false
  }
  assert {
    condition     = etcd_step_ca.this.nodes == { "1" = { host = "10.0.1.10" } }
    error_message = jsonencode(etcd_step_ca.this.nodes)
  }
  assert {
    condition     = !etcd_step_ca.this.deletion_protection && !etcd_step_ca.this.delete_data
    error_message = "protected = false allows a destroy, which keeps the data"
  }
  expect_failures = [check.deprecated_variables]
}

run "rejects_hosts_together_with_nodes" {
  command = plan
  variables {
    name  = "main"
    nodes = { "1" = { host = "10.0.1.10" } }
    hosts = { "1" = "10.0.1.10" }
  }
  expect_failures = [var.hosts]
}
