# Discovers the clusters from their directories, so that a copied directory also gets its networks.
locals {
  directory = "${get_terragrunt_dir()}/../clusters"
  files     = sort(fileset(local.directory, "*/cluster.hcl"))
  written   = { for file in local.files : dirname(file) => try(read_terragrunt_config("${local.directory}/${file}").locals, {}) }
  names     = sort(keys(local.clusters))

  # Every setting of a cluster.hcl, with the value that units read if it is unset. A plan fails if a required setting is
  # missing.
  required = { cluster_name = "", cluster_id = 0, controlplanes = 0, workers = 0, proxmox_nodes = [], storage_default = "", network = {} }
  optional = {
    node_overrides = {}, artifact_overrides = {}, proxmox_hostnames = [], nameservers = null, mesh_interface = null, install_disk = null
    config_patches = [], controlplane_patches = [], worker_patches = []
    bgp            = null, firewall = false, health_checks = true, rolling_upgrades = false
  }
  defaults = merge(local.required, local.optional)

  # README.md, "Shared settings", has the rule for merging. Earlier trees kept shared values in `optional`.
  shared_file = merge({}, read_terragrunt_config("${get_terragrunt_dir()}/clusters.hcl").locals)
  shared      = { for key, value in merge(try(local.shared_file.optional, {}), local.shared_file) : key => value if contains(keys(local.defaults), key) }
  clusters = {
    for name, own in local.written : name => {
      for key, value in merge(local.shared, own, {
        for key, value in own : key => merge(local.shared[key], value) if !endswith(key, "_overrides") && can(keys(value)) && can(keys(local.shared[key]))
      }) : key => value if length(own) > 0 && (value != null || !contains(keys(local.defaults), key))
    }
  }
  check_shared_names = concat(
    ["sh", "${get_terragrunt_dir()}/check-names.sh", "near", "No cluster reads common/clusters.hcl's", join(" ", keys(local.defaults))],
    keys(local.shared_file),
  )

  # Every unit of a cluster refuses a destroy, because `run --all` destroys the secrets before it reaches the VMs. A saved
  # plan is refused when it is created.
  is_protected    = read_terragrunt_config("${get_terragrunt_dir()}/switches.hcl").locals.is_on.TALOS_PROTECTED
  arguments       = concat(get_terraform_cli_args(), [for end in ["", "_${get_terraform_command()}"] : get_env("TF_CLI_ARGS${end}", "")])
  destroys        = get_terraform_command() == "destroy" || can(regex("(^|[\\s'\"])--?destroy(=[tT1]|[\\s'\"]|$)", join(" ", local.arguments)))
  refuses_destroy = local.is_protected && local.destroys
  protect         = ["sh", "${get_terragrunt_dir()}/units/protect.sh"]

  # Terragrunt generates files with mode 0644, and those with variables hold secrets.
  private = {
    commands = concat(["init", "output", "show", "state", "validate"], get_terraform_commands_that_need_vars())
    execute  = ["sh", "-c", "chmod 700 . && chmod 600 ./*.auto.tfvars.json"]
  }

  # The keys that each section of a cluster.hcl sets, and the keys that it supports. OpenTofu silently ignores the rest.
  parts = {
    for name, cluster in local.clusters : name => concat(
      [{ path = "", names = keys(cluster), known = keys(local.defaults) }],
      [{ path = "network.", names = keys(try(merge({}, cluster.network), {})), known = ["bridge_public", "vlan_public", "bridge_mesh", "vlan_mesh", "public_mtu", "mesh_mtu", "use_sdn", "ipv6"] }],
      [for node, override in try(merge({}, cluster.node_overrides), {}) : { path = "node_overrides.${node}.", names = keys(try(merge({}, override), {})), known = ["cores", "memory_mb", "disk_gb", "gpu_passthrough", "config_patches"] }],
      [for node, override in try(merge({}, cluster.node_overrides), {}) : { path = "node_overrides.${node}.gpu_passthrough.", names = keys(try(merge({}, override.gpu_passthrough), {})), known = ["mapping", "pcie"] }],
    )
  }
  prefixes = read_terragrunt_config("${get_terragrunt_dir()}/ipv6-prefixes.hcl").locals.prefixes
  mistakes = flatten([
    for name, parts in local.parts : concat(
      [for id in [try(local.clusters[name].cluster_id, 101)] : { names = [name], sentence = "clusters/${name}/cluster.hcl sets cluster_id = ${id}. It must be from 101 to 254, because addresses and VM IDs are derived from it." } if try(id < 101 || id > 254, true)],
      [for key in ["bgp", "firewall", "health_checks", "rolling_upgrades"] : { names = [name], sentence = "${key} of clusters/${name}/cluster.hcl must be true or false." } if !contains(["true", "false", "null"], trim(jsonencode(lookup(local.clusters[name], key, false)), "\""))],
      [for key in setsubtract(keys(local.required), parts[0].names) : { names = [name], sentence = "clusters/${name}/cluster.hcl does not set ${key}, which is required." }],
      [
        for part in parts : [
          for key in setsubtract(part.names, part.known) : { names = [name], sentence = "${part.path == "network." && can(local.shared.network[key]) ? "common/clusters.hcl" : "clusters/${name}/cluster.hcl"} sets ${part.path}${key}, which is not supported. Supported settings: ${join(", ", part.known)}.${part.path == "network." ? " modules/address-plan derives the addresses from cluster_id." : ""}" }
        ]
      ],
    ) if length(parts[0].names) > 0
  ])
  unreadable = [
    for name, cluster in local.clusters : { names = [name], sentence = "clusters/${name}/cluster.hcl cannot be read. Run a plan in clusters/${name}/compute to see the error." } if length(cluster) == 0
  ]

  # Network 100 is for everything outside the clusters.
  ids = concat([100], [for cluster in values(local.clusters) : cluster.cluster_id if can(cluster.cluster_id)])

  # Settings that must be unique per cluster, each with its scope: for example, a VLAN must be unique on its bridge. An unset
  # VLAN or mesh network cannot collide. Proxmox rejects a duplicate VM ID only after other VMs have been created, and never
  # rejects duplicate names, addresses or networks.
  own = {
    for name, cluster in local.clusters : name => {
      "cluster_name"        = [try(tostring(cluster.cluster_name), "")]
      "cluster_id"          = [try(tostring(cluster.cluster_id), "")]
      "network.vlan_public" = [try(cluster.network.vlan_public > 0 ? tostring(cluster.network.vlan_public) : "", ""), try(cluster.network.bridge_public, "")]
      "network.bridge_mesh" = [try(cluster.network.use_sdn ? cluster.network.bridge_mesh : "", ""), try(tostring(cluster.network.vlan_mesh), "")]
    }
  }
  pairs = flatten([
    for i, name in local.names : [
      for other in slice(local.names, i + 1, length(local.names)) : {
        names  = [name, other]
        shared = [for key, value in local.own[name] : "${key} = ${value[0]}" if value[0] != "" && join(" ", value) == join(" ", local.own[other][key])]
      }
    ]
  ])
  collisions = [
    for pair in local.pairs : {
      names    = pair.names
      sentence = "clusters/${pair.names[0]} and clusters/${pair.names[1]} both have ${join(", ", pair.shared)}. These settings must be unique. Change them in the cluster.hcl of one of the two clusters."
    } if length(pair.shared) > 0
  ]

  # Prefixes that are assigned to an unknown cluster, or to more than one.
  strays = concat(
    [for id in setsubtract(keys(local.prefixes), [for id in local.ids : tostring(id)]) : { names = [], sentence = "common/ipv6-prefixes.hcl refers to cluster ${id}, which does not exist." }],
    [for id, prefix in local.prefixes : { names = [], sentence = "common/ipv6-prefixes.hcl assigns ${prefix} to more than one cluster." } if length([for other in values(local.prefixes) : other if other == prefix]) > 1],
  )

  # The first error message, overall and per cluster. Empty if there is no error.
  refusals   = concat(local.unreadable, local.mistakes, local.collisions, local.strays)
  refusal    = try(local.refusals[0].sentence, "")
  refusal_of = { for name in local.names : name => try([for found in local.refusals : found.sentence if contains(found.names, name)][0], "") }
}
