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
        solcp01 = { problem = "", talos_version = "v1.12.2", change = "no-reboot", is_voter = true, awaits_reboot = false }
        solcp02 = { problem = "not ready", talos_version = "v1.12.2", change = "none", is_voter = true, awaits_reboot = false }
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
        solcp01 = { problem = "", talos_version = "v1.12.2", change = "no-reboot", is_voter = true, awaits_reboot = false }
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
      nodes           = { solcp01 = { problem = "", talos_version = "v1.12.2", change = "no-reboot", is_voter = true, awaits_reboot = false } }
    }
  }
  expect_failures = [check.nodes, talos_machine_bootstrap.this]
}

run "nothing_is_planned_without_an_observation" {
  command         = plan
  expect_failures = [terraform_data.rollout]
}

run "a_stopped_minor_upgrade_is_not_rolled_back" {
  command = plan
  variables {
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "machine: {}" }
    observation = {
      is_bootstrapped = true
      was_applied     = { solcp01 = true, solcp02 = true }
      rollout         = { has_failed = true, number = 4 }
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem = "", talos_version = "v1.13.0", change = "no-reboot", is_voter = true, awaits_reboot = false
        }
      }
    }
  }
  expect_failures = [check.nodes, talos_machine_bootstrap.this]
}

run "every_api_server_precedes_every_kubelet" {
  command = plan
  variables {
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.4'}}, cluster: {apiServer: {image: 'a:v1.31.4'}}}" }
    machine_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.32.0'}}, cluster: {apiServer: {image: 'a:v1.32.0'}}}" }
    observation = {
      is_bootstrapped = true
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false
        }
      }
    }
  }
  assert {
    condition     = join(",", local.steps[*].kubelet) == "k:v1.31.4,k:v1.31.4,,"
    error_message = jsonencode([local.steps, local.problems])
  }
  expect_failures = [check.nodes]
}

run "a_patch_version_of_another_tool_is_not_downgraded" {
  command = plan
  variables {
    rolling_upgrades       = false
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.5'}}, cluster: {apiServer: {image: 'a:v1.31.5'}}}" }
    applied_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.4'}}, cluster: {apiServer: {image: 'a:v1.31.4'}}}" }
    machine_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.4'}}, cluster: {apiServer: {image: 'a:v1.31.4'}}}" }
    observation = {
      is_bootstrapped = true
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false
        }
      }
    }
  }
  expect_failures = [check.nodes, talos_machine_bootstrap.this]
}

run "an_applied_patch_version_can_be_reverted" {
  command = plan
  variables {
    rolling_upgrades       = false
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.5'}}, cluster: {apiServer: {image: 'a:v1.31.5'}}}" }
    applied_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.5'}}, cluster: {apiServer: {image: 'a:v1.31.5'}}}" }
    machine_configurations = { for name in ["solcp01", "solcp02"] : name => "{machine: {kubelet: {image: 'k:v1.31.4'}}, cluster: {apiServer: {image: 'a:v1.31.4'}}}" }
    observation = {
      is_bootstrapped = true
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false
        }
      }
    }
  }
  assert {
    condition     = length(local.downgrades) == 4
    error_message = jsonencode([local.steps, local.problems])
  }
  expect_failures = [check.nodes]
}

run "the_schematic_of_the_node_decides" {
  command = plan
  variables {
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "machine: {install: {image: 'f/88d1f7a5:v1.12.1'}}" }
    machine_configurations = { for name in ["solcp01", "solcp02"] : name => "machine: {install: {image: 'f/88d1f7a5:v1.12.1'}}" }
    observation = {
      is_bootstrapped = true
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem   = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false
          schematic = name == "solcp01" ? "88d1f7a5" : "2c80398a"
        }
      }
    }
  }
  assert {
    condition     = join(",", local.steps[*].image) == ",f/88d1f7a5:v1.12.1"
    error_message = jsonencode([local.steps, local.problems])
  }
  expect_failures = [check.nodes]
}

run "two_etcd_clusters_are_a_problem" {
  command = plan
  variables {
    rolling_upgrades       = false
    running_configurations = { for name in ["solcp01", "solcp02"] : name => "machine: {}" }
    observation = {
      is_bootstrapped = true
      nodes = {
        for name in ["solcp01", "solcp02"] : name => {
          problem = "", talos_version = "v1.12.1", change = "no-reboot", is_voter = true, awaits_reboot = false
          members = [{ id = name, hostname = name }]
        }
      }
    }
  }
  assert {
    condition     = startswith(one(local.problems), "the control planes list different etcd members")
    error_message = jsonencode([local.steps, local.problems])
  }
  expect_failures = [check.nodes]
}
