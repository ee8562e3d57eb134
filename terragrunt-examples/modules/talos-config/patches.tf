# Checks of the user's patches, which Talos would make only once some nodes have been changed.

locals {
  unknown_nodes = setsubtract(keys(local.node_patches), keys(module.plan.nodes))

  workers = [for name, node in module.plan.nodes : name if node.role == "worker"]
  worker_documents = [
    for text in flatten([
      for patch in distinct(flatten([for name in local.workers : [local.config_patches, local.worker_patches, lookup(local.node_patches, name, [])]])) :
      split("\n---\n", "\n${patch}")
    ]) : try(yamldecode(text), {})
  ]

  # A document is a partial configuration, or a list of JSON Patch operations. See Validate in Talos' v1alpha1_validation.go.
  rejected_by_workers = distinct(compact(flatten([
    for document in local.worker_documents : [
      for paths in [try([for operation in document : operation.path if operation.op != "remove"], [])] : [
        try(document.cluster.etcd != null, false) || anytrue([for path in paths : startswith(path, "/cluster/etcd")]) ? "cluster.etcd" : "",
        try(document.machine.features.kubernetesTalosAPIAccess.enabled, false) || anytrue([for path in paths : startswith(path, "/machine/features/kubernetesTalosAPIAccess")]) ? "kubernetesTalosAPIAccess" : "",
        try(anytrue([for interface in document.machine.network.interfaces : can(interface.vip)]), false) ? "a vip" : "",
      ]
    ]
  ])))

  # Talos accepts these without a reboot, but reads them only at boot. See CanApplyImmediate in its v1alpha1_runtime.go.
  read_at_boot = distinct(compact(flatten([
    for name, before in local.previous : [
      for now in [try(yamldecode(split("\n---\n", nonsensitive(data.talos_machine_configuration.node[name].machine_configuration))[0]), before)] : [
        try(now.cluster.etcd, null) == try(before.cluster.etcd, null) ? "" : "cluster.etcd",
        try(now.machine.registries.config, null) == try(before.machine.registries.config, null) ? "" : "machine.registries.config",
        try(now.machine.install.extraKernelArgs, null) == try(before.machine.install.extraKernelArgs, null) ? "" : "machine.install.extraKernelArgs (at the next upgrade)",
      ]
    ]
  ])))
}

check "reboot" {
  assert {
    condition     = length(local.read_at_boot) == 0
    error_message = "Nodes accept the change of ${join(" and ", local.read_at_boot)} at once, but it takes effect only after a reboot. With rolling_upgrades, bootstrap reboots the nodes for it. Otherwise reboot them one at a time after you apply bootstrap."
  }
}
