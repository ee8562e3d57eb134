# Changes that would harm the running nodes. talos_machine_bootstrap.this refuses them, once for the whole cluster.

locals {
  # While a VM is replaced, a node that the apply does not touch is no obstacle.
  is_replacing = contains(values(local.access), "maintenance") || length(local.awaited) > 0
  changing     = setunion(local.unrecorded, setsubtract(keys(var.nodes), var.observation.unchanged))
  guarded      = [for name in keys(local.compared) : name if var.rolling_upgrades || !local.is_replacing || contains(local.changing, name)]

  # Without rolling_upgrades, no apply changes the version of Talos.
  guarded_moves = [for move in local.moves : move if contains(local.guarded, move.name) && (var.rolling_upgrades || move.part != "Talos")]

  # A patch version may return if this module raised it: with the last apply, or in a rollout that did not finish.
  refused_downgrades = [
    for move in local.guarded_moves : move if contains(local.downgrades, move) && (move.minors < 0 || !(
      move.running == move.applied || contains(local.reverted, move.name) || (move.part != "Talos" && local.last_rollout.has_failed)
    ))
  ]
  ways_forward = {
    Kubernetes = "To keep it, set artifact_overrides.kubernetes_version = \"%s\" in the cluster.hcl of ${var.cluster_name}, and apply config."
    Talos = join(" ", [
      "Do not roll back to another minor version, whose etcd may not start. Set talos_version = \"%s\", or pin its installer in",
      "artifact_overrides, and apply to finish the upgrade. If a drain failed, raise drain_timeout, or drain that node first.",
    ])
  }

  # talosctl rollback reboots a node without checking the quorum. Each plan therefore names one node, and only if all are healthy.
  # It boots the node's previous image, whose version cannot be observed.
  rollbacks       = [for move in local.refused_downgrades : move if move.part == "Talos" && move.minors == 0]
  are_all_healthy = alltrue([for name in keys(var.nodes) : try(local.observed[name].problem == "", false)])
  rollback_advice = [
    for move in slice(local.rollbacks, 0, min(1, length(local.rollbacks))) : (
      local.are_all_healthy
      ? "If the last upgrade of ${move.name} was from ${move.desired}, you can roll it back: run `talosctl rollback --nodes ${var.nodes[move.name].address}`, and plan again for the next node."
      : "To roll back the upgrade of a patch version instead, plan again when all nodes are healthy."
    )
  ]

  version_refusals = concat(
    [
      for move in local.guarded_moves :
      "${move.name} runs ${move.product} ${move.running}, and ${move.desired} skips a minor version. Upgrade by one minor version at a time."
      if move.minors > 1
    ],
    [for move in local.refused_downgrades : "${move.name} runs ${move.product} ${move.running}, and ${move.desired} is a downgrade."],
    [for move in local.refused_downgrades : format(local.ways_forward[move.product], move.running)],
    local.rollback_advice,
    [for move in local.refused_downgrades : "To configure only the new VMs, apply with -target=talos_machine_configuration_apply.node." if local.is_replacing],
  )

  conflicts = {
    for name in local.adopted : name => concat(
      sort(setintersection(local.identity, lookup(local.differences, name, []))),
      local.observed[name].hostname == name ? [] : ["its hostname, ${local.observed[name].hostname}"],
    )
  }
  adoption_refusals = concat(
    [
      for name in local.unrecorded : "${name} is configured with other secrets. Import the cluster's secrets in config, or reset the node."
      if local.access[name] == "foreign"
    ],
    [
      for name in local.changing : "${name} is not new, but its configuration could not be compared. Plan again."
      if local.access[name] == "configured" && !can(local.compared[name])
    ],
    [
      for name, paths in local.conflicts : "${name} cannot be adopted, because it differs in ${join(", ", paths)}. Make config generate the node's values."
      if length(paths) > 0
    ],
    [
      for name, paths in local.differences : "${name} differs in ${join(", ", paths)}. Set rolling_upgrades = true to adopt one node at a time."
      if contains(local.adopted, name) && length(paths) > 0 && !var.rolling_upgrades
    ],
  )

  member_refusals = [
    for member in local.members :
    "${member.hostname} is still a member of etcd. Restore controlplanes, or remove it: with `talosctl etcd remove-member ${member.id}` if it is lost, and otherwise with `talosctl etcd leave` once all members are healthy."
    if can(var.observation.first_attributes[member.hostname]) && !can(var.nodes[member.hostname])
  ]

  is_blind = var.health_checks && var.observation.failure != "" && length(var.observation.unchanged) < length(var.observation.was_applied)
  refusals = distinct(concat(
    local.is_blind ? ["The nodes cannot be compared with their new configurations, because ${var.observation.failure}."] : [],
    local.version_refusals, local.identity_refusals, local.adoption_refusals, local.member_refusals,
    [for name, action in local.actions : "The configuration of ${name} is ${local.observed[name].change}" if action.is_rejected && !action.upgrades],
  ))
}
