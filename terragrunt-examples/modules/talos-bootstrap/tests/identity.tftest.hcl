mock_provider "talos" {}

variables {
  cluster_name           = "sol"
  cilium_version         = "1.18.4"
  nodes                  = { solcp01 = { role = "controlplane", address = "fd00:101::11" } }
  client_configuration   = { ca_certificate = "ca", client_certificate = "certificate", client_key = "key" }
  applied_configurations = { solcp01 = "cluster: {controlPlane: {endpoint: 'https://old'}}" }
  machine_configurations = { solcp01 = "cluster: {controlPlane: {endpoint: 'https://new'}}" }
}

run "a_change_is_refused_without_an_observation" {
  command         = plan
  expect_failures = [talos_machine_bootstrap.this]
}

run "the_override_allows_its_change" {
  command = plan
  variables {
    allow_identity_change = "cluster.controlPlane.endpoint:${substr(sha256(jsonencode([["\"https://new\""]])), 0, 8)}"
  }
  assert {
    condition     = join(",", local.changed_identity) == "cluster.controlPlane.endpoint"
    error_message = local.identity_change
  }
}

run "the_override_allows_no_later_change" {
  command = plan
  variables {
    allow_identity_change  = "cluster.controlPlane.endpoint:${substr(sha256(jsonencode([["\"https://new\""]])), 0, 8)}"
    machine_configurations = { solcp01 = "cluster: {controlPlane: {endpoint: 'https://newer'}}" }
  }
  expect_failures = [talos_machine_bootstrap.this]
}

run "another_secret_is_refused" {
  command = plan
  variables {
    machine_configurations = { solcp01 = "cluster: {secret: b, controlPlane: {endpoint: 'https://old'}}" }
  }
  expect_failures = [talos_machine_bootstrap.this]
}

run "a_value_that_the_node_runs_is_accepted" {
  command = plan
  variables {
    running_configurations = { solcp01 = "cluster: {controlPlane: {endpoint: 'https://new'}}" }
    observation = {
      is_bootstrapped = true
      nodes           = { solcp01 = { problem = "", talos_version = "", change = "none", is_voter = true, awaits_reboot = false } }
    }
  }
  assert {
    condition     = length(local.changed_identity) == 0
    error_message = local.identity_change
  }
}

run "another_patch_does_not_undo_a_change_of_the_node" {
  command = plan
  variables {
    machine_configurations = { solcp01 = "{cluster: {controlPlane: {endpoint: 'https://old'}}, machine: {sysctls: {a: b}}}" }
    running_configurations = { solcp01 = "cluster: {controlPlane: {endpoint: 'https://new'}}" }
    observation = {
      is_bootstrapped = true
      nodes           = { solcp01 = { problem = "", talos_version = "", change = "no-reboot", is_voter = true, awaits_reboot = false } }
    }
  }
  expect_failures = [talos_machine_bootstrap.this]
}

run "drift_names_its_repair" {
  command = plan
  variables {
    applied_configurations = { solcp01 = "machine: {sysctls: {a: b}}" }
    machine_configurations = { solcp01 = "machine: {sysctls: {a: b}}" }
    running_configurations = { solcp01 = "machine: {sysctls: {a: c}}" }
    observation = {
      is_bootstrapped = true
      was_applied     = { solcp01 = true }
      nodes           = { solcp01 = { problem = "", talos_version = "", change = "no-reboot", is_voter = true, awaits_reboot = false } }
    }
  }
  assert {
    condition     = endswith(one(local.problems), "terragrunt apply -replace='talos_machine_configuration_apply.update[\"solcp01\"]'")
    error_message = jsonencode(local.problems)
  }
  expect_failures = [check.nodes]
}
