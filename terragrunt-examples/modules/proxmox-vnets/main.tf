# An EVPN zone, and a VNet for each cluster. The clusters refer to them by bridge name.

module "plan" {
  source      = "../proxmox-sdn"
  cluster_ids = var.cluster_ids
  zone        = var.zone
  controller  = var.controller
  vrf_vxlan   = var.vrf_vxlan
  mtu         = var.mtu
}

# Proxmox keeps SDN changes pending until they are applied. This resource is destroyed last, and applies the deletions of a
# destroy.
resource "proxmox_sdn_applier" "destroy" {
  on_create = false
}

resource "proxmox_sdn_zone_evpn" "this" {
  id         = var.zone
  controller = var.controller
  vrf_vxlan  = var.vrf_vxlan
  mtu        = var.mtu

  lifecycle {
    # Routing belongs to the site, and is configured in Proxmox.
    ignore_changes = [
      nodes, exit_nodes, primary_exit_node, exit_nodes_local_routing, advertise_subnets, disable_arp_nd_suppression, rt_import,
      ipam, dns, dns_zone, reverse_dns,
    ]
  }

  depends_on = [proxmox_sdn_applier.destroy, module.plan, module.settings]
}

resource "proxmox_sdn_vnet" "cluster" {
  for_each = module.plan.vnets

  id   = each.value
  zone = proxmox_sdn_zone_evpn.this.id
  tag  = module.plan.tags[each.key]
}

# replace_triggered_by ignores creations and deletions. A data source is unknown in any plan that changes what it depends on,
# so this one also covers the repair of a VNet that was deleted in Proxmox. The names cover the removal of a cluster.
data "proxmox_version" "after_changes" {
  depends_on = [proxmox_sdn_zone_evpn.this, proxmox_sdn_vnet.cluster]
}

resource "terraform_data" "changes" {
  triggers_replace = [data.proxmox_version.after_changes.id, module.plan.vnets]
}

# Applies all pending SDN changes of the Proxmox cluster, including those of other users.
resource "proxmox_sdn_applier" "changes" {
  on_destroy = false

  lifecycle {
    replace_triggered_by = [terraform_data.changes]
  }

  depends_on = [proxmox_sdn_vnet.cluster]
}

output "vnets" {
  description = "Bridge of each cluster, by cluster ID."
  value       = module.plan.vnets
}
