# A cluster with the setting backup takes a snapshot before an upgrade. A script takes it, so that neither the provider
# etcd-fleet/etcd nor a mistake in that setting can block a revert or the replacement of a VM.

locals {
  backup = try(module.settings[0].variables.backup, null)

  # Without a rollout, only Kubernetes is upgraded, also on nodes that are not observed. These versions sort as texts.
  api_servers = [
    for texts in [var.applied_configurations, var.machine_configurations] : try(format("%03s%03s%03s", split(".", regex(
      local.image_version, yamldecode(split("\n---\n", nonsensitive(texts[local.first]))[0]).cluster.apiServer.image
    )[0])...), null)
  ]
  raises_kubernetes = try(sort(local.api_servers)[0] != local.api_servers[1], false)

  upgraded       = [for step in local.steps : step.name if !step.is_revert && contains(local.upgrades[*].name, step.name)]
  is_upgrading   = var.rolling_upgrades ? length(local.upgraded) > 0 : local.raises_kubernetes
  takes_snapshot = local.is_upgrading && local.backup != null && !var.skip_snapshot
  snapshots      = var.observation.snapshots + (local.takes_snapshot ? 1 : 0)
}

resource "terraform_data" "snapshot" {
  count = min(local.snapshots, 1)

  triggers_replace = local.snapshots
  input = {
    step = "${local.snapshots}: ${local.takes_snapshot ? "take a snapshot of etcd before the upgrade" : "take no snapshot"}"

    # The record of a failed rollout permits its revert, and is destroyed before this resource is created.
    last_rollout = local.last_rollout
  }

  provisioner "local-exec" {
    command = local.takes_snapshot ? "exec sh \"$SCRIPTS/snapshot.sh\"" : "exit 0"
    quiet   = true
    environment = merge(local.script_environment, {
      CLI          = var.observation.cli
      CLUSTER_NAME = var.cluster_name
      BACKUP       = jsonencode(local.backup)
      SECRETS_FILE = var.backup_secrets_file == "" ? "" : abspath(var.backup_secrets_file)
    })
  }

  lifecycle {
    ignore_changes = [input]
  }

  depends_on = [talos_machine_configuration_apply.node, talos_machine_bootstrap.this]
}
