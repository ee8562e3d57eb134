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

run "the_environment_does_not_override_a_written_region" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = {
      unit      = "k8s"
      shared    = merge(run.common.merged, { backup = { recipients = ["age1a"], s3 = { bucket = "acme", region = "written" } } })
      overrides = { "backup.s3.region" = "exported" }
    }
  }
  assert {
    condition     = output.variables.backup.s3.region == "written"
    error_message = jsonencode(output.variables)
  }
}

run "the_environment_supplies_a_missing_region" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = {
      unit      = "k8s"
      shared    = merge(run.common.merged, { backup = { recipients = ["age1a"], s3 = { bucket = "acme" } } })
      overrides = { "backup.s3.region" = "exported" }
    }
  }
  assert {
    condition     = output.variables.backup.s3.region == "exported"
    error_message = jsonencode(output.variables)
  }
}

run "refuses_a_removed_variable_that_an_earlier_tree_passes" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = run.common.merged, overrides = { "backup.s3.bucket" = "other" } }
  }
  expect_failures = [output.variables]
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

run "refuses_a_file_that_derives_its_own_settings" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = merge(run.common.merged, { deletion = {} }) }
  }
  expect_failures = [output.variables]
}

run "refuses_a_retention_beside_the_backup" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = { unit = "k8s", shared = merge(run.common.merged, { retention = null }) }
  }
  expect_failures = [output.variables]
}

run "accepts_a_retention_that_the_backup_uses" {
  command = plan
  module {
    source = "./etcd"
  }
  variables {
    settings = {
      unit   = "k8s"
      shared = merge(run.common.merged, { retention = null, backup = merge(run.common.merged.backup, { retention = null }) })
    }
  }
  assert {
    condition     = output.variables.backup.retention == null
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
