# A mistake in a cluster.hcl stops that cluster. One in its identity also stops the networks and the firewall.

module "names" {
  source = "../names"
  sections = flatten([
    for file, settings in { (local.file) = local.given.own, "common/clusters.hcl" = local.given.shared } : [
      { file = file, names = keys(settings), supported = local.supported, has_helpers = file != local.file },
      { file = file, prefix = "network.", names = try(keys(settings.network), []), supported = local.network_names },
      [
        for name, node in try(merge(settings.node_overrides, {}), {}) : [
          { file = file, prefix = "node_overrides.${name}.", names = try(keys(node), []), supported = keys(local.node_defaults) },
          { file = file, prefix = "${name}.gpu_passthrough.", names = try(keys(node.gpu_passthrough), []), supported = ["mapping", "pcie"] },
        ]
      ],
    ]
  ])
}

locals {
  file          = "clusters/${coalesce(local.given.unit, "*")}/cluster.hcl"
  network_names = distinct(concat(local.network_required, keys(local.network_defaults)))

  missing = concat(
    [for name in local.required : name if !can(local.cluster[name])],
    [for name in local.network_required : "network.${name}" if !can(local.cluster.network[name])],
  )
  mistakes = concat(
    module.names.refusals,
    can(local.given.shared.optional) ? ["common/clusters.hcl has values in optional, which would be ignored. Move them into its locals block."] : [],
    [for name in local.missing : "${local.file} does not set ${name}, which is required."],
    [for name in local.switches : "${name} of ${local.file} must be true or false." if !can(tobool(lookup(local.cluster, name, null)))],
  )

  # Proxmox rejects a duplicate VM ID only after other VMs have been created, and never a duplicate name, address or network.
  clusters = {
    for unit, own in local.given.clusters :
    unit => merge(local.given.shared, own, try(merge(local.given.shared.network), {}), try(merge(own.network), {})) if own != null
  }

  # Each unique setting with its scope, such as a VLAN with its bridge.
  identities = {
    for unit, cluster in local.clusters : unit => merge(
      try({ "cluster_name = ${cluster.cluster_name}" = "" }, {}),
      try({ "cluster_id = ${cluster.cluster_id}" = "" }, {}),
      try(cluster.vlan_public > 0 ? { "network.vlan_public = ${cluster.vlan_public}" = cluster.bridge_public } : {}, {}),
      try(cluster.use_sdn ? { "network.bridge_mesh = ${cluster.bridge_mesh}" = try("VLAN ${cluster.vlan_mesh}", "") } : {}, {}),
    )
  }
  concerned = [for unit in keys(local.clusters) : unit if local.given.unit == null || local.given.unit == unit]
  duplicates = {
    for pair in setproduct(local.concerned, keys(local.clusters)) : join(" and clusters/", sort(pair)) => join(", ", [
      for setting, scope in local.identities[pair[0]] : setting if scope == lookup(local.identities[pair[1]], setting, null)
    ])... if pair[0] != pair[1]
  }
  collisions = [
    for units, settings in local.duplicates :
    "clusters/${units} both have ${settings[0]}. These settings must be unique. Change them in the cluster.hcl of one of the two clusters."
    if settings[0] != ""
  ]
  invalid_ids = [
    for unit in local.concerned :
    "cluster_id of clusters/${unit}/cluster.hcl must be from 101 to 254, because addresses and VM IDs are derived from it."
    if try(local.clusters[unit].cluster_id < 101 || local.clusters[unit].cluster_id > 254, true)
  ]

  # Network 100 is for everything outside the clusters.
  ids        = concat(["100"], [for cluster in local.clusters : try(tostring(cluster.cluster_id), "")])
  unreadable = [for unit, own in local.given.clusters : unit if own == null]
  by_prefix  = { for id, prefix in local.given.prefixes : prefix => id... }
  site_mistakes = concat(
    [for unit in local.unreadable : "clusters/${unit}/cluster.hcl cannot be read. Run a plan in clusters/${unit}/compute to see the error."],
    [for id in setsubtract(keys(local.given.prefixes), local.ids) : "common/ipv6-prefixes.hcl refers to cluster ${id}, which does not exist."],
    [for prefix, ids in local.by_prefix : "common/ipv6-prefixes.hcl assigns ${prefix} to more than one cluster." if length(ids) > 1],
  )

  refusals = concat(local.given.unit == null ? local.site_mistakes : local.mistakes, local.invalid_ids, local.collisions)
}
