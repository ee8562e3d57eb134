mock_provider "proxmox" {}

run "each_cluster_gets_a_vnet_in_the_zone" {
  command = plan
  variables {
    cluster_ids = [100, 101]
    controller  = "evpn"
    mtu         = 8930
  }
  assert {
    condition     = [for vnet in proxmox_sdn_vnet.cluster : "${vnet.id} ${vnet.zone} ${vnet.tag}"] == ["vnet100 talos 10100", "vnet101 talos 10101"]
    error_message = "names and tags must be derived from the cluster IDs"
  }
}
