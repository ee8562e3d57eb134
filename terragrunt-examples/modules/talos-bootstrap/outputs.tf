output "kubeconfig" {
  description = "Contents of the kubeconfig file."
  value       = talos_cluster_kubeconfig.this.kubeconfig_raw
  sensitive   = true
}

output "first_control_plane" {
  description = "Name of the node on which the cluster was bootstrapped."
  value       = local.first
}

output "cilium_command" {
  description = "Command that installs Cilium. Nodes are not Ready until it has run."
  value       = "helm upgrade --install cilium cilium/cilium --version ${var.cilium_version} --namespace kube-system --set ipam.mode=kubernetes --set ipv6.enabled=${alltrue(concat([var.ipv6], module.settings[*].variables.network.ipv6))} --set kubeProxyReplacement=true --set k8sServiceHost=localhost --set k8sServicePort=7445 --set cgroup.autoMount.enabled=false --set cgroup.hostRoot=/sys/fs/cgroup --set securityContext.capabilities.ciliumAgent='{CHOWN,KILL,NET_ADMIN,NET_RAW,IPC_LOCK,SYS_ADMIN,SYS_RESOURCE,DAC_OVERRIDE,FOWNER,SETGID,SETUID}' --set securityContext.capabilities.cleanCiliumState='{NET_ADMIN,SYS_ADMIN,SYS_RESOURCE}'"
}
