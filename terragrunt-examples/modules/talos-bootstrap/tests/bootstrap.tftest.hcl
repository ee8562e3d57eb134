mock_provider "talos" {}

variables {
  cluster_name   = "sol"
  cilium_version = "1.18.4"
  nodes = {
    solcp01 = { role = "controlplane", address = "fd00:101::11" }
    solcp02 = { role = "controlplane", address = "fd00:101::12" }
    solwk01 = { role = "worker", address = "fd00:101::21" }
  }
  machine_configurations = { solcp01 = "a", solcp02 = "b", solwk01 = "c" }
  client_configuration   = { ca_certificate = "ca", client_certificate = "certificate", client_key = "key" }
}

run "every_node_is_configured_and_one_begins" {
  assert {
    condition     = [for name, apply in talos_machine_configuration_apply.node : apply.node] == ["fd00:101::11", "fd00:101::12", "fd00:101::21"]
    error_message = "each node must be configured at its own address"
  }
  assert {
    condition     = talos_machine_bootstrap.this.node == "fd00:101::11" && output.first_control_plane == "solcp01"
    error_message = "the first control plane node must be bootstrapped"
  }
  assert {
    condition     = strcontains(output.cilium_command, " --version 1.18.4 ")
    error_message = output.cilium_command
  }
}

run "cilium_follows_the_address_families" {
  command = plan
  variables {
    ipv6 = false
  }
  assert {
    condition     = strcontains(output.cilium_command, " ipv6.enabled=false ")
    error_message = output.cilium_command
  }
}

run "a_change_reboots_at_most_one_node" {
  command = plan
  variables {
    machine_configurations = { solcp01 = "x", solcp02 = "y", solwk01 = "z" }
    reboot_node            = "solcp02"
  }
  assert {
    condition     = [for apply in talos_machine_configuration_apply.update : apply.apply_mode] == ["no_reboot", "auto", "no_reboot"]
    error_message = "only the named node may reboot"
  }
  assert {
    condition     = talos_machine_configuration_apply.node["solcp01"].machine_configuration_input == "a"
    error_message = "the first configuration must not be applied again"
  }
}

run "a_recreated_vm_is_configured" {
  command = plan
  variables {
    machine_configurations = { solcp01 = "x", solcp02 = "y", solwk01 = "z" }
    machine_ids            = { solcp02 = "new" }
  }
  assert {
    condition     = join("", [for apply in talos_machine_configuration_apply.node : apply.machine_configuration_input]) == "ayc"
    error_message = "only the new VM gets a first configuration"
  }
}
