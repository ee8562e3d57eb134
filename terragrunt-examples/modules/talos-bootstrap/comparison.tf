# Compares what each node runs with its desired configuration. The state cannot tell, because `talosctl upgrade-k8s`, an upgrade
# controller or a reset changes a node without it. scripts/observe.sh supplies the observation.

locals {
  # The state would give these nodes a first configuration. One that answers with the cluster's credentials is not new.
  unrecorded = [
    for name in keys(var.nodes) : name
    if !can(var.observation.first_attributes[name]) || lookup(var.observation.machines, name, local.machines[name]) != local.machines[name]
  ]
  access = { for name in keys(var.nodes) : name => try(var.observation.nodes[name].access, "unobserved") }
  observed = {
    for name, node in var.observation.nodes : name => node
    if can(var.nodes[name]) && (node.access == "configured" || !contains(local.unrecorded, name))
  }
  adopted = [for name, node in local.observed : name if node.is_adopted]

  # The documents of a node's configuration: as it is, as it should be, and as the state records it.
  texts = { running = var.running_configurations, desired = var.machine_configurations, applied = var.applied_configurations }
  documents = {
    for name, node in local.observed : name => {
      for side, texts in local.texts : side => try([for text in split("\n---\n", nonsensitive(texts[name])) : yamldecode(text)], [{}])
    } if node.change != ""
  }
  compared = { for name, sides in local.documents : name => { for side, documents in sides : side => documents[0] } }

  # Each section by its path, such as machine.files and cluster.etcd.advertisedSubnets. Only the paths are ever printed.
  parents = ["machine.registries", "machine.kubelet", "cluster.etcd", "cluster.network", "cluster.controlPlane"]
  sections = {
    for name, sides in local.documents : name => {
      for side, documents in sides : side => merge(flatten([
        { for index, document in documents : try(document.kind, "other documents") => document... if index > 0 },
        [
          for root in ["machine", "cluster"] : [
            for key, section in try(merge(documents[0][root], {}), {}) : [
              { "${root}.${key}" = section },
              try({ for part, value in section : "${root}.${key}.${part}" => value }, {}),
            ][contains(local.parents, "${root}.${key}") ? 1 : 0]
          ]
        ],
      ])...)
    }
  }
  differences = {
    for name, sides in local.sections : name => [
      for path in keys(merge(sides.running, sides.desired)) : path
      if length(distinct([
        for side in [sides.running, sides.desired] : replace(jsonencode(lookup(side, path, null)), "/^({}|\\[]|\"\")$/", "null")
      ])) > 1 && local.observed[name].change != "none"
    ]
  }

  # Talos 1.14 accepts every change without a reboot, but still reads these at boot. See CanApplyImmediate in earlier versions.
  needs_reboot = {
    for name, paths in local.differences : name => local.observed[name].change == "reboot" || length(setintersection(paths, [
      "machine.baseRuntimeSpecOverrides", "machine.disks", "machine.env", "machine.files", "machine.systemDiskEncryption", "machine.udev",
    ])) > 0
  }

  # Image Factory names an installer by its schematic, and a node reports the one that it runs. null if either has none.
  schematics = {
    for name, sides in local.compared : name => try({
      running = coalesce(local.observed[name].schematic)
      desired = regex("/([0-9a-f]{8,})[:@]", sides.desired.machine.install.image)[0]
    }, null)
  }

  image_version = ":(v[0-9]+\\.[0-9]+\\.[0-9]+)[^/]*$"
  versions = {
    for name, sides in local.compared : name => merge(
      {
        Talos   = { running = local.observed[name].talos_version, desired = var.talos_version, applied = "" }
        kubelet = { for side, document in sides : side => try(regex(local.image_version, document.machine.kubelet.image)[0], "") }
      },
      {
        for part in ["apiServer", "controllerManager", "scheduler"] :
        part => { for side, document in sides : side => try(regex(local.image_version, document.cluster[part].image)[0], "") }
      },
    )
  }
  moves = flatten([
    for name, parts in local.versions : [
      for part, version in parts : merge(version, {
        name    = name
        part    = part
        product = part == "Talos" ? "Talos" : "Kubernetes"
        minors  = try(split(".", version.desired)[1] - split(".", version.running)[1], 0)
        patches = try(regex("^[0-9]+", split(".", version.desired)[2]) - regex("^[0-9]+", split(".", version.running)[2]), 0)
      }) if length(distinct(compact([version.running, version.desired]))) > 1
    ]
  ])
  upgrades   = [for move in local.moves : move if move.minors > 0 || (move.minors == 0 && move.patches > 0)]
  downgrades = [for move in local.moves : move if move.minors < 0 || (move.minors == 0 && move.patches < 0)]

  # The etcd members as each control plane lists them.
  member_lists = { for name, node in local.observed : name => node.members if length(node.members) > 0 }
  members      = distinct(flatten(values(local.member_lists)))
}
