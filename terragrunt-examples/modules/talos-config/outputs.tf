output "machine_configurations" {
  description = "Machine configuration of each node, by node name."
  value       = { for name, configuration in data.talos_machine_configuration.node : name => configuration.machine_configuration }
  sensitive   = true
}

output "client_configuration" {
  description = "Client credentials for the Talos API."
  value       = talos_machine_secrets.this.client_configuration
  sensitive   = true
}

output "talosconfig" {
  description = "Contents of the talosconfig file."
  value       = data.talos_client_configuration.this.talos_config
  sensitive   = true
}

output "nodes" {
  description = "Role and address of each node, by node name."
  value       = { for name, node in module.plan.nodes : name => { role = node.role, address = node.address } }
}

output "endpoint" {
  description = "URL of the Kubernetes API."
  value       = module.plan.endpoint
}

output "installer_image" {
  description = "Image that installs and upgrades Talos."
  value       = local.cluster.installer_image
}

output "talos_version" {
  description = "Talos version."
  value       = local.talos_version
}

output "kubernetes_version" {
  description = "Kubernetes version, without the v prefix."
  value       = local.kubernetes_version
}

output "upgrade_commands" {
  description = "Commands that upgrade the nodes one at a time, for a cluster without rolling_upgrades. Run them in config, before you apply these configurations. With the setting backup, the first takes one."
  value = concat(
    can(module.settings[0].variables.backup.nodes) ? ["(cd ../backup && terragrunt state pull | terraform-provider-etcd backup --state -)"] : [],
    [for name, node in module.plan.nodes : "talosctl upgrade --nodes ${node.address} --image ${local.cluster.installer_image}"],
    ["talosctl upgrade-k8s --nodes ${[for node in module.plan.nodes : node.address if node.role == "controlplane"][0]} --to ${coalesce(local.kubernetes_version, "?")}"],
  )
}

output "bgp_gateway" {
  description = "What the gateway needs for the nodes' BGP sessions: its address on the VNet, the Proxmox command that assigns it, and FRR's configuration. Null without bgp."
  value = local.peering != "numbered" ? null : {
    address        = "${module.plan.network.mesh_ipv6_gateway}/64"
    subnet_command = "pvesh create /cluster/sdn/vnets/${module.plan.network.vnet}/subnets --type subnet --subnet ${module.plan.network.mesh_ipv6} --gateway ${module.plan.network.mesh_ipv6_gateway}"

    # FRR sends router advertisements on the VNet. Nodes must get neither a route nor an address from them.
    frr_conf = templatefile("${path.module}/gateway.conf.tftpl", merge(var.bgp_gateway, {
      group     = "talos${local.cluster.cluster_id}"
      vnet      = module.plan.network.vnet
      mesh      = module.plan.network.mesh_ipv6
      loopbacks = module.plan.network.loopbacks
    }))
  }
}
