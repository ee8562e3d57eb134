# Plans a rolling upgrade from the observation. scripts/roll.sh performs it.

locals {
  last_rollout = var.observation.rollout

  # The first document of a node's configuration, as it is and as it should be.
  compared = {
    for name, node in local.observed : name => {
      for side, text in { running = var.running_configurations[name], desired = var.machine_configurations[name] } :
      side => try(yamldecode(split("\n---\n", nonsensitive(text))[0]), {})
    } if var.rolling_upgrades && node.change != ""
  }
  versions = {
    for name, sides in local.compared : name => {
      Talos      = { running = local.observed[name].talos_version, desired = var.talos_version }
      Kubernetes = { for side, document in sides : side => try(regex(":(v[0-9]+\\.[0-9]+\\.[0-9]+)", document.machine.kubelet.image)[0], "") }
    }
  }
  moves = flatten([
    for name, products in local.versions : [
      for product, version in products : merge(version, {
        name    = name
        product = product
        minors  = try(tonumber(split(".", version.desired)[1]) - tonumber(split(".", version.running)[1]), 0)
        patches = try(tonumber(regex("\\.([0-9]+)(?:-|$)", version.desired)[0]) - tonumber(regex("\\.([0-9]+)(?:-|$)", version.running)[0]), 0)
      }) if version.running != version.desired
    ]
  ])
  downgrades = [for move in local.moves : move if move.minors < 0 || (move.minors == 0 && move.patches < 0)]

  # A revert returns a node to the last configuration that was completely applied. A killed rollout leaves no record, only
  # some nodes that it did not reach.
  is_mixed = contains([for node in local.observed : node.change], "none")
  reverted = [
    for name in keys(local.compared) : name if lookup(var.observation.was_applied, name, false) && (
      local.observed[name].change != "none" ? local.last_rollout.has_failed || local.is_mixed : local.last_rollout.has_failed && contains(local.downgrades[*].name, name)
    )
  ]

  # Unlike an upgrade, a rollback needs neither a healthy etcd nor Kubernetes.
  rolled_back = [for move in local.downgrades : move.name if move.product == "Talos"]

  actions = {
    for name, sides in local.compared : name => {
      # Another installer of the same version has other extensions. If the configured one is of an older version, an
      # interrupted rollout has already upgraded the node.
      upgrades = local.observed[name].talos_version != var.talos_version || (
        try(sides.running.machine.install.image != sides.desired.machine.install.image, false) &&
        try(regex(":(v[0-9]+\\.[0-9]+\\.[0-9]+)[^/]*$", sides.running.machine.install.image)[0] == split("-", var.talos_version)[0], true)
      )
      # Talos accepts these sections without a reboot, but reads them only at boot.
      reboots = (
        local.observed[name].change == "reboot" ||
        try(sides.running.cluster.etcd, null) != try(sides.desired.cluster.etcd, null) ||
        try(sides.running.machine.registries.config, null) != try(sides.desired.machine.registries.config, null)
      )
      is_rejected = startswith(local.observed[name].change, "rejected")
    }
  }

  candidates = concat(
    [
      for name, action in local.actions : {
        name  = name
        image = contains(local.rolled_back, name) ? "previous" : action.upgrades ? local.compared[name].desired.machine.install.image : ""
        # Only the new version of Talos can tell whether a configuration that the old one rejects needs a reboot.
        mode      = action.reboots || action.is_rejected || (local.observed[name].awaits_reboot && !action.upgrades) ? "reboot" : local.observed[name].change
        is_revert = contains(local.reverted, name)
      }
    ],
    # Otherwise `update` would change all nodes that could not be observed at once.
    [
      for name, was_applied in var.observation.was_applied : { name = name, image = "", mode = "unknown", is_revert = false }
      if var.rolling_upgrades && !was_applied && contains(keys(var.nodes), name) && !contains(keys(local.actions), name)
    ],
  )

  # Unhealthy nodes come first, because the others wait for them. Kubernetes requires control planes before workers.
  steps = values({
    for step in local.candidates :
    "${try(local.observed[step.name].problem, "") == "" ? 1 : 0} ${var.nodes[step.name].role} ${step.name}" => step if step.image != "" || step.mode != "none"
  })

  # Each step starts with this number, because a plan hides the lines that it shares with the last rollout.
  number = local.last_rollout.number + min(length(local.steps), 1)

  mode_descriptions = {
    none      = ""
    no-reboot = "apply the configuration"
    reboot    = "apply the configuration and reboot, without draining"
    unknown   = "wait until it is reachable, and stop unless it has the configuration"
  }

  refusals = concat(
    [for move in local.moves : "${move.name} runs ${move.product} ${move.running}, and ${move.desired} skips a minor version. Upgrade by one minor version at a time." if move.minors > 1],
    [
      for move in local.downgrades : "${move.name} runs ${move.product} ${move.running}, and ${move.desired} is a downgrade. Set the running version, or first undo the upgrade yourself, for Talos with `talosctl rollback`."
      if !contains(local.reverted, move.name)
    ],
    [for name, action in local.actions : "The configuration of ${name} is ${local.observed[name].change}" if action.is_rejected && !action.upgrades],
  )
}

resource "terraform_data" "rollout" {
  count = var.rolling_upgrades ? 1 : 0

  # Each plan with steps replaces the resource, and shows them. A failure taints it.
  triggers_replace = local.number
  input = [
    for index, step in local.steps : "${local.number}.${index + 1} ${step.name}: ${join("; ", compact([
      step.image == "" ? "" : step.image == "previous" ? "reboot into the previous installation" : "install ${step.image} and reboot",
      local.mode_descriptions[step.mode],
      join(", ", [for move in local.moves : "${move.product} ${move.running} to ${move.desired}" if move.name == step.name]),
    ]))}"
  ]

  provisioner "local-exec" {
    command = "exec sh \"$SCRIPTS/roll.sh\""
    quiet   = true
    environment = merge(local.script_environment, {
      STEPS          = join("\n", [for step in local.steps : "${step.name} ${step.is_revert} ${step.mode} ${step.image}"])
      TALOS_VERSION  = var.talos_version
      SETTLE_SECONDS = var.settle_seconds
      IS_CURRENT     = nonsensitive(jsonencode(jsondecode(file(var.variables_file)).machine_configurations) == jsonencode(var.machine_configurations))
    })
  }

  lifecycle {
    ignore_changes = [input]

    precondition {
      condition     = var.observation.failure == "" && var.observation.is_bootstrapped != null
      error_message = "rolling_upgrades needs an observation of the nodes, but ${coalesce(var.observation.failure, "scripts/observe.sh has not run")}. Nothing was changed."
    }
    precondition {
      condition     = length(local.refusals) == 0
      error_message = "Nothing was changed.\n${join("\n", local.refusals)}"
    }
  }

  # A recreated VM is configured first, so that the health of other nodes never blocks that.
  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this]
}
