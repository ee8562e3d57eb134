mock_provider "proxmox" {}

run "each_cluster_has_a_group_of_its_own" {
  variables {
    cluster_ids    = [101, 102]
    admin_networks = ["10.0.0.0/24", "fd00::/64"]
    enabled        = false
  }
  assert {
    condition     = output.security_groups == { "101" = "talos-101", "102" = "talos-102" }
    error_message = jsonencode(output.security_groups)
  }
  assert {
    condition     = proxmox_virtual_environment_cluster_firewall_security_group.cluster["101"].rule[0].source == "+talos-101"
    error_message = "the group of cluster 101 must allow its own nodes, not those of cluster 102"
  }
  assert {
    condition     = length(proxmox_virtual_environment_cluster_firewall.this) == 0
    error_message = "the firewall of the Proxmox cluster must stay unmanaged unless enabled is true"
  }
}

run "nobody_is_locked_out" {
  command = plan
  variables {
    cluster_ids    = [101]
    admin_networks = []
    enabled        = false
  }
  expect_failures = [var.admin_networks]
}

run "a_firewall_without_management_networks_warns" {
  command = plan
  variables {
    cluster_ids    = [101]
    admin_networks = ["10.0.0.0/24"]
    enabled        = true
  }
  expect_failures = [check.management]
}
