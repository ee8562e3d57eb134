variables {
  kind = "cluster"
}

run "common" {
  variables {
    shared = {
      nodes     = { z = { host = "10.0.1.9" } }
      backup    = { recipients = ["age1other"], s3 = { bucket = "acme", access_key_id = "upload" } }
      ca_backup = { recipients = ["age1ca"] }
    }
    own = {
      nodes  = { a = { host = "10.0.1.10" }, b = { host = "10.0.1.11" }, c = { host = "10.0.1.12" } }
      backup = { recipients = ["age1data"] }
    }
    replaced = ["nodes"]
  }
  assert {
    condition     = length(output.merged.nodes) == 3 && output.merged.backup == { recipients = ["age1data"], s3 = var.shared.backup.s3 }
    error_message = "hosts and lists are replaced, and other maps merged"
  }
}

run "a_cluster_overrides_one_key_of_the_derived_retention" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = run.common.merged, own = { backup = { retention = { days = 2 } } } }
  }
  assert {
    condition     = output.variables.backup.retention == { node = "a", days = 2, daily = 30, weekly = 8, monthly = 12 }
    error_message = jsonencode(output.variables)
  }
}

run "an_access_key_in_the_environment_starts_no_retention" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = {
      unit      = "k8s"
      shared    = merge(run.common.merged, { backup = merge(run.common.merged.backup, { retention = null }) })
      overrides = { "backup.retention.access_key_id" = "delete", "backup.s3.bucket" = "other" }
    }
  }
  assert {
    condition     = output.variables.backup.retention == null && output.variables.final_snapshot.s3.bucket == "other"
    error_message = jsonencode(output.variables)
  }
}

run "the_ca_follows_the_hosts_and_has_its_own_recipients" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    kind     = "ca"
    settings = { unit = "ca", shared = run.common.merged }
  }
  assert {
    condition     = keys(output.variables.nodes) == ["a", "b"] && output.variables.backup.recipients == ["age1ca"]
    error_message = jsonencode(output.variables)
  }
}

run "refuses_an_endpoint_that_nothing_reads" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = merge(run.common.merged, { endpoint = "https://s3.test" }) }
  }
  expect_failures = [output.variables]
}

run "refuses_a_secret" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = run.common.merged, own = { restore_identity = "key" } }
  }
  expect_failures = [output.variables]
}

run "refuses_a_new_unit_on_the_ports_of_another" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    is_new   = true
    settings = { unit = "copy", shared = run.common.merged, clusters = { k8s = {}, copy = {} } }
  }
  expect_failures = [output.variables]
}

run "such_a_copy_does_not_block_the_original" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = run.common.merged, clusters = { k8s = {}, copy = {} } }
  }
  assert {
    condition     = output.variables.name == "k8s"
    error_message = jsonencode(output.variables)
  }
}

run "a_file_of_0_5_0_keeps_its_nodes_and_gains_no_retention" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = merge(run.common.merged, { deletion = {} }), overrides = { nodes = {} } }
  }
  assert {
    condition     = length(output.variables.nodes) == 3 && !can(output.variables.backup.retention)
    error_message = jsonencode(output.variables)
  }
}

run "refuses_to_generate_a_root_for_a_pinned_ca" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    kind     = "ca"
    is_new   = true
    settings = { unit = "ca", shared = run.common.merged, own = { root_fingerprint = "ab" } }
  }
  expect_failures = [output.variables]
}

run "refuses_a_pin_that_nothing_reads" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    kind     = "ca"
    settings = { unit = "ca", shared = merge(run.common.merged, { ca_root_fingerprint = "ab" }) }
  }
  expect_failures = [output.variables]
}
