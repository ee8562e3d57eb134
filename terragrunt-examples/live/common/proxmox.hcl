# The Proxmox cluster that runs all VMs.
locals {
  endpoint = "https://pve01.example:8006"
  nodes    = ["pve01", "pve02", "pve03"]

  # Storage for boot images. It must allow the content type iso. An image is uploaded once to shared storage, or once per
  # node to local storage.
  image_storage = "resources"

  # TLS verification of the API: a CA file, or the SHA-256 fingerprint of a self-signed certificate. The Proxmox provider,
  # which manages the VMs, can only use the system's root certificates or skip verification.
  ca_file     = ""
  fingerprint = ""
  insecure    = false

  # The existing EVPN controller with which 0-sdn-setup creates its zone. On a site without SDN, set null to skip that unit.
  evpn_controller = "evpn"

  # 1-firewall can enable the firewall of the whole Proxmox cluster, but never disables it.
  admin_networks   = ["10.0.0.0/24", "fd00::/64"]
  firewall_enabled = false

  # The networks on which the Proxmox nodes use Ceph, BGP and VXLAN. Set them together with firewall_enabled, so that
  # their rules stay for as long as the firewall does. If the datacenter has rules of its own, set [] and add these there.
  # null stands for admin_networks, while firewall_enabled is true.
  node_networks = null

  # The networks from which the Proxmox API and SSH stay reachable. They must include the machine that runs Terragrunt. If
  # the datacenter has an IP set named management, set [] and add them there. null works as for node_networks, so set
  # them together with firewall_enabled, too.
  management_networks = null

  # For clusters with BGP: the mesh networks of modules/address-plan, and the EVPN controller's ASN and the zone's VRF.
  bgp_networks = ["fd00:256::/32"]
  bgp_gateway  = { asn = 65000, vrf = "vrf_talos" }
}
