output "talos_version" {
  description = "Talos version of the cluster."
  value       = try(coalesce(module.overrides.tagged_talos_version, "v${trimprefix(local.cluster.talos_version, "v")}"), module.overrides.tagged_talos_version)
}

output "kubernetes_version" {
  description = "Kubernetes version, without the v prefix."
  value       = try(trimprefix(local.cluster.kubernetes_version, "v"), null)
}

output "talos_image_file_ids" {
  description = "Boot image for new VMs, by Proxmox node."
  value       = tomap(local.cluster.talos_image_file_ids)
}

output "nodes" {
  description = "The VMs by node name."
  value = {
    for name, node in module.plan.nodes : name => {
      role         = node.role
      proxmox_node = proxmox_virtual_environment_vm.node[name].node_name
      vm_id        = proxmox_virtual_environment_vm.node[name].vm_id
      public_ipv6  = local.network.ipv6 ? node.public_ipv6 : null
      public_ipv4  = node.public_ipv4
    } if contains(keys(local.vms), name) # The VMs are imported one at a time.
  }
}

output "networks" {
  description = "Networks of the VMs. Their gateways must already exist."
  value = join("", [
    local.network.ipv6 ? "${module.plan.network.public_ipv6} with gateway ${module.plan.network.public_ipv6_gateway}, " : "",
    "${module.plan.network.public_ipv4} with gateway ${module.plan.network.public_ipv4_gateway}: modules/address-plan makes all addresses",
  ])
}

output "machine_ids" {
  description = "A value for each node that changes when its VM is recreated."
  value       = { for name, machine in terraform_data.machine : name => machine.id }
}
