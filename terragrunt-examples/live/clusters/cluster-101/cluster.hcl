# Cluster 101, sol: production. All addresses are derived from cluster_id.
locals {
  cluster_name  = "sol"
  cluster_id    = 101
  controlplanes = 3
  workers       = 3

  proxmox_nodes   = ["pve01", "pve02", "pve03"]
  storage_default = "rbd-vm"

  # For operators and scripts that connect to a Proxmox node directly. No unit reads this list.
  proxmox_hostnames = ["pve01.example.org", "pve02.example.org", "pve03.example.org"]

  network = {
    bridge_public = "vmbr0"
    vlan_public   = 101
    bridge_mesh   = "vnet101"
    vlan_mesh     = 0
    public_mtu    = 1500
    mesh_mtu      = 8930
    use_sdn       = true
  }

  # Sizing and device overrides by node name. A GPU is identified by a resource mapping of the Proxmox cluster.
  node_overrides = {
    "${local.cluster_name}wk01" = {
      cores           = 8
      memory_mb       = 32768
      gpu_passthrough = { mapping = "gpu" }
    }
  }

  # Overrides of the shared artifacts: installer_image, iso_file_id, talos_version, kubernetes_version. If empty, the
  # cluster uses the images that artifacts/ built.
  artifact_overrides = {}
}
