mock_provider "talos" {}

variables {
  cluster_name     = "sol"
  cilium_version   = "1.18.4"
  talos_version    = "v1.12.1"
  rolling_upgrades = true
  variables_file   = "unused.json"
  nodes = {
    solcp01 = { role = "controlplane", address = "fd00:101::11" }
    solcp02 = { role = "controlplane", address = "fd00:101::12" }
  }
  client_configuration = { ca_certificate = "ca", client_certificate = "certificate", client_key = "key" }
  machine_configurations = {
    solcp01 = "machine: {install: {image: 'i:v1.12.1-b'}}"
    solcp02 = "machine: {install: {image: 'i:v1.12.1-b'}}"
  }
}

run "another_installer_is_an_upgrade_unless_it_has_been_installed" {
  command = plan
  variables {
    running_configurations = {
      solcp01 = "machine: {install: {image: 'i:v1.11.5-a'}}"
      solcp02 = "machine: {install: {image: 'i:v1.12.1-a'}}"
    }
    observation = {
      is_bootstrapped = true
      nodes = {
        solcp01 = { problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false }
        solcp02 = { problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false }
      }
    }
  }
  assert {
    condition     = join("|", terraform_data.rollout[0].input) == "1.1 solcp01: apply the configuration|1.2 solcp02: install i:v1.12.1-b and reboot; apply the configuration"
    error_message = jsonencode(terraform_data.rollout[0].input)
  }
}

run "an_unfinished_upgrade_is_reverted_at_the_unhealthy_node_first" {
  command = plan
  variables {
    running_configurations = { solcp01 = "machine: {}", solcp02 = "machine: {}" }
    observation = {
      is_bootstrapped = true
      was_applied     = { solcp01 = true, solcp02 = true }
      rollout         = { has_failed = true, number = 4 }
      nodes = {
        solcp01 = { problem = "", talos_version = "v1.13.0", change = "no-reboot", is_voter = true, awaits_reboot = false }
        solcp02 = { problem = "not ready", talos_version = "v1.13.0", change = "none", is_voter = true, awaits_reboot = false }
      }
    }
  }
  assert {
    condition     = join(" ", [for step in local.steps : "${step.name} ${step.is_revert} ${step.image}"]) == "solcp02 true previous solcp01 true previous"
    error_message = jsonencode(local.steps)
  }
  expect_failures = [check.nodes]
}

run "a_killed_upgrade_is_reverted" {
  command = plan
  variables {
    running_configurations = { solcp01 = "machine: {}", solcp02 = "machine: {}" }
    observation = {
      is_bootstrapped = true
      was_applied     = { solcp01 = true, solcp02 = true }
      nodes = {
        solcp01 = { problem = "", talos_version = "v1.13.0", change = "no-reboot", is_voter = true, awaits_reboot = false }
        solcp02 = { problem = "", talos_version = "v1.12.1", change = "none", is_voter = true, awaits_reboot = false }
      }
    }
  }
  assert {
    condition     = join(" ", [for step in local.steps : "${step.name} ${step.is_revert} ${step.image}"]) == "solcp01 true previous"
    error_message = jsonencode(local.steps)
  }
  expect_failures = [check.nodes]
}

run "a_finished_upgrade_is_not_reverted" {
  command = plan
  variables {
    running_configurations = { solcp01 = "machine: {}" }
    observation = {
      is_bootstrapped = true
      was_applied     = { solcp01 = true }
      rollout         = { has_failed = false, number = 4 }
      nodes           = { solcp01 = { problem = "", talos_version = "v1.13.0", change = "no-reboot", is_voter = true, awaits_reboot = false } }
    }
  }
  expect_failures = [check.nodes, terraform_data.rollout]
}

run "nothing_is_planned_without_an_observation" {
  command         = plan
  expect_failures = [terraform_data.rollout]
}
