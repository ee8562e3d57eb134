# What the plan reports about the running nodes. scripts/observe.sh supplies the observation.

locals {
  observed = { for name, node in var.observation.nodes : name => node if contains(keys(var.nodes), name) }

  problems = compact(concat(
    [var.observation.failure == "" ? "" : "the nodes were not checked, because ${var.observation.failure}"],
    flatten([
      for name, node in local.observed : [
        node.problem == "" && node.talos_version == "" ? "${name} did not report its version" : node.problem,
        contains(["", coalesce(var.talos_version, node.talos_version, "-")], node.talos_version) ? "" : "${name} runs Talos ${node.talos_version}, not ${var.talos_version}",
        node.awaits_reboot ? "${name} has etcd settings that take effect only after a reboot" : "",
      ]
    ]),
  ))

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
