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
  value       = var.installer_image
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
  description = "Commands that upgrade the nodes one at a time. Run them before you apply these configurations: an apply never upgrades Talos, and changes the Kubernetes version on all nodes at once."
  value = concat(
    [for name, node in module.plan.nodes : "talosctl upgrade --nodes ${node.address} --image ${var.installer_image}"],
    ["talosctl upgrade-k8s --nodes ${[for node in module.plan.nodes : node.address if node.role == "controlplane"][0]} --to ${coalesce(local.kubernetes_version, "?")}"],
  )
}
