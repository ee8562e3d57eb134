run "a_cluster_with_its_own_image_ignores_the_shared_one" {
  command = plan
  module {
    source = "./talos"
  }
  variables {
    settings = {
      unit = "sol"
      own  = { cluster_name = "sol", cluster_id = 101, artifact_overrides = { iso_file_id = "local:iso/own.iso" } }
      shared = {
        controlplanes = 3, workers = 0, proxmox_nodes = ["pve01"], storage_default = "local"
        network       = { bridge_public = "vmbr0", vlan_public = 7, public_mtu = 1500, use_sdn = false }
      }
    }
    artifacts = { registry = { talos_version = "mock" }, images = { talos_version = "v1.12.0" } }
  }
  assert {
    condition     = output.variables.talos_version == "v1.12.0" && output.variables.talos_image_file_ids.pve01 == "local:iso/own.iso"
    error_message = jsonencode(output.variables)
  }
}

run "refuses_two_clusters_on_a_shared_vlan" {
  command = plan
  module {
    source = "./talos"
  }
  variables {
    settings = {
      shared   = { network = { bridge_public = "vmbr0", vlan_public = 7 } }
      clusters = { sol = { cluster_id = 101 }, luna = { cluster_id = 102 } }
    }
  }
  expect_failures = [output.variables]
}
