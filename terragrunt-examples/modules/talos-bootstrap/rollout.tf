# Plans a rolling upgrade from the observation. scripts/roll.sh performs it.

locals {
  last_rollout  = var.observation.rollout
  drain_timeout = try(coalesce(var.drain_timeout), module.settings[0].variables.drain_timeout, "")

  # A revert returns a node to the last configuration that was completely applied. A killed rollout leaves no record, only
  # some nodes that it did not reach.
  is_mixed = !local.last_rollout.is_recorded && contains([for node in local.observed : node.change], "none")
  reverted = [
    for name in keys(local.compared) : name if var.rolling_upgrades && lookup(var.observation.was_applied, name, false) && (
      local.observed[name].change != "none" ? local.last_rollout.has_failed || local.is_mixed : local.last_rollout.has_failed && contains(local.downgrades[*].name, name)
    )
  ]

  # Unlike an upgrade, a rollback needs neither a healthy etcd nor Kubernetes.
  rolled_back = [for move in local.downgrades : move.name if move.product == "Talos"]

  # Without schematics, another installer of the same version stands for other extensions. If the configured one is of an older
  # version, an interrupted rollout has already upgraded the node.
  has_other_installer = {
    for name, sides in local.compared : name => try(local.schematics[name].running != local.schematics[name].desired, (
      try(sides.running.machine.install.image != sides.desired.machine.install.image, false) &&
      try(regex(local.image_version, sides.running.machine.install.image)[0] == split("-", var.talos_version)[0], true)
    ))
  }

  actions = {
    for name, paths in local.differences : name => {
      upgrades = local.observed[name].talos_version != var.talos_version || local.has_other_installer[name]

      # Talos accepts these sections without a reboot, but reads them only at boot.
      reboots     = local.needs_reboot[name] || anytrue([for path in paths : startswith(path, "cluster.etcd.") || path == "machine.registries.config"])
      configures  = local.observed[name].change != "none" || local.observed[name].has_staged
      is_rejected = startswith(local.observed[name].change, "rejected")
    } if var.rolling_upgrades
  }

  # Unhealthy nodes come first, because the others wait for them. Kubernetes requires control planes before workers.
  ranks = {
    for name, node in var.nodes : name => try(local.observed[name].problem, "") != "" ? 0 : node.role == "controlplane" ? 1 : 3
  }

  # No kubelet may be newer than an API server. The early nodes keep their kubelet's image, and get the new one in a second step.
  kept_kubelets = {
    for move in local.upgrades : move.name => local.compared[move.name].running.machine.kubelet.image
    if var.rolling_upgrades && move.part == "kubelet" && local.ranks[move.name] < 2 && contains(local.upgrades[*].part, "apiServer")
  }

  no_step = { image = "", kubelet = "", is_revert = false }
  candidates = concat(
    [
      for name, action in local.actions : {
        name  = name
        rank  = local.ranks[name]
        image = contains(local.rolled_back, name) ? "previous" : action.upgrades ? local.compared[name].desired.machine.install.image : ""
        # Only the new version of Talos can tell whether a configuration that the old one rejects needs a reboot.
        mode = (
          action.reboots || action.is_rejected || (local.observed[name].awaits_reboot && !action.upgrades) ? "reboot" :
          action.configures ? "no-reboot" : "none"
        )
        kubelet   = lookup(local.kept_kubelets, name, "")
        is_revert = contains(local.reverted, name)
      }
    ],
    [for name in keys(local.kept_kubelets) : merge(local.no_step, { name = name, rank = 2, mode = "no-reboot" })],
    # Otherwise `update` would change all nodes that could not be observed at once.
    [
      for name in keys(var.nodes) : merge(local.no_step, { name = name, rank = 0, mode = "unknown" })
      if var.rolling_upgrades && !can(local.actions[name]) && !lookup(var.observation.was_applied, name, !can(local.observed[name]))
    ],
  )
  steps = values({
    for step in local.candidates : "${step.rank} ${var.nodes[step.name].role} ${step.name}" => step if step.image != "" || step.mode != "none"
  })

  # Each step starts with this number, because a plan hides the lines that it shares with the last rollout.
  number = local.last_rollout.number + min(length(local.steps), 1)

  mode_descriptions = {
    none      = ""
    no-reboot = "apply the configuration"
    reboot    = "apply the configuration and reboot, without draining"
    unknown   = "wait until it is reachable, and stop unless it has the configuration"
  }

  descriptions = [
    for step in local.steps : step.rank == 2 ? "upgrade the kubelet" : join("; ", compact([
      step.image == "" ? "" : step.image == "previous" ? "reboot into the previous installation" : "install ${step.image} and reboot",
      local.mode_descriptions[step.mode],
      join(", ", sort(distinct([for move in local.moves : "${move.product} ${move.running} to ${move.desired}" if move.name == step.name]))),
      step.kubelet == "" ? "" : "keep the kubelet's version",
      contains(local.adopted, step.name) ? try("it differs in ${coalesce(join(", ", local.differences[step.name]))}", "") : "",
    ]))
  ]
}

resource "terraform_data" "rollout" {
  count = var.rolling_upgrades ? 1 : 0

  # Each plan with steps replaces the resource, and shows them. A failure taints it.
  triggers_replace = local.number
  input            = [for index, step in local.steps : "${local.number}.${index + 1} ${step.name}: ${local.descriptions[index]}"]

  provisioner "local-exec" {
    command = "exec sh \"$SCRIPTS/roll.sh\""
    quiet   = true
    environment = merge(local.script_environment, {
      STEPS          = join("\n", [for step in local.steps : join("|", [step.name, step.is_revert, step.mode, step.image, step.kubelet])])
      IS_REVERSIBLE  = alltrue([for move in local.moves : move.minors == 0])
      DRAIN_TIMEOUT  = local.drain_timeout
      TALOS_VERSION  = var.talos_version
      SETTLE_SECONDS = var.settle_seconds
      IS_CURRENT     = nonsensitive(jsonencode(jsondecode(file(var.variables_file)).machine_configurations) == jsonencode(var.machine_configurations))
    })
  }

  lifecycle {
    ignore_changes = [input]

    # A cluster that does not exist yet has no steps, so it can be planned without talosctl.
    precondition {
      condition     = var.observation.is_bootstrapped == false || (var.observation.is_bootstrapped == true && var.observation.failure == "")
      error_message = "rolling_upgrades needs an observation of the nodes, but ${coalesce(var.observation.failure, "scripts/observe.sh has not run")}. Nothing was changed. Correct that, or set health_checks and rolling_upgrades to false."
    }
    precondition {
      condition     = can(regex("^([0-9]+[hms])*$", local.drain_timeout))
      error_message = "drain_timeout must be a duration, such as \"30m\". Nothing was changed."
    }
  }

  # A recreated VM is configured first, so that the health of other nodes never blocks that.
  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this, terraform_data.snapshot]
}
