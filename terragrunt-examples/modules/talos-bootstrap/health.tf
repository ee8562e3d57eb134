# What the plan reports about the running nodes.

locals {
  access_problems = {
    maintenance = "%[1]s is in maintenance mode. To configure it, run terragrunt apply -replace='terraform_data.machine[\"%[1]s\"]'"
    foreign     = "%s rejects the cluster's credentials. If they have expired, apply config"
  }
  node_problems = [
    for name, node in local.observed : [
      try(format(local.access_problems[node.access], name), node.problem),
      node.problem == "" && node.change == "" ? "${name} did not report its version or configuration" : "",
      node.awaits_reboot ? "${name} has etcd settings that take effect only after a reboot" : "",
      node.has_staged ? "${name} has another configuration for its next boot" : "",
    ]
  ]
  uncompared = [for name in local.awaited : "${name} is unreachable, and was not compared" if length(local.adopted) > 0]

  # A rollout repairs drift by itself. A node's identity must not be changed back unawares.
  repair_commands = {
    for name, needs_reboot in local.needs_reboot :
    name => "terragrunt apply ${needs_reboot ? "-var reboot_node=${name} " : ""}-replace='talos_machine_configuration_apply.update[\"${name}\"]'"
  }
  repairs = {
    for name, paths in local.differences : name => (
      length(setintersection(paths, local.identity)) > 0 ? ". Make config generate the node's identity settings" :
      var.rolling_upgrades ? "" : ". To repair it, run ${local.repair_commands[name]}"
    )
  }
  drift = [
    [for move in local.moves : "${move.name} runs ${move.product} ${move.running}, not ${move.desired}"],
    [
      for name, ids in local.schematics : "${name} runs schematic ${ids.running}, not ${ids.desired}, which only rolling_upgrades installs"
      if try(ids.running != ids.desired, false)
    ],
    [
      for name, paths in local.differences : "${name} differs from its configuration in ${join(", ", paths)}${local.repairs[name]}"
      if length(paths) > 0 && lookup(var.observation.was_applied, name, false)
    ],
  ]

  member_ids    = { for name, members in local.member_lists : join(" ", sort(members[*].id)) => name... }
  controlplanes = [for name, node in var.nodes : name if node.role == "controlplane"]
  member_problems = [
    length(local.member_ids) < 2 ? "" : "the control planes list different etcd members: ${join("; ", [
      for ids, names in local.member_ids : "${ids} on ${join(" and ", names)}"
    ])}",
    length(local.members) > length(local.controlplanes) ? "etcd has more members than control planes: ${join(", ", local.members[*].hostname)}" : "",
  ]

  problems = distinct(compact(flatten([
    var.observation.failure == "" ? "" : "the nodes were not checked, because ${var.observation.failure}",
    local.node_problems, local.uncompared, local.drift, local.member_problems,
  ])))

  # Only a path and numbers. OpenTofu hides the output of a provisioner that has a sensitive value.
  script_environment = {
    SCRIPTS         = "${path.module}/scripts"
    VARIABLES_FILE  = coalesce(var.variables_file, "-")
    TIMEOUT_SECONDS = var.health_timeout_seconds
  }
}

# live/nightly.sh reports each line after the first.
check "nodes" {
  assert {
    condition     = length(local.problems) == 0
    error_message = "At the start of this run:\n${join("\n", local.problems)}"
  }
}
