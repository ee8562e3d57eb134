# An etcd cluster that uses the shared CA. Per-cluster settings are in cluster.hcl, named like the module's variables.

locals {
  live    = dirname(find_in_parent_folders("root.hcl"))
  etcd    = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  name    = basename(get_terragrunt_dir())
  command = get_terraform_command()

  file = read_terragrunt_config("${get_terragrunt_dir()}/cluster.hcl")
  own  = merge({}, local.file.locals)

  # The cluster's backup is merged into the shared one, and so is each of its blocks. null removes a setting or a block. Other
  # settings replace the shared ones as a whole.
  own_backup = lookup(local.own, "backup", {})
  merged_backup = try(merge(
    local.etcd.backup,
    local.own_backup,
    { for name, block in local.own_backup : name => merge(local.etcd.backup[name], block) if can(keys(block)) && can(keys(local.etcd.backup[name])) },
  ), local.own_backup)
  is_encrypted = contains(keys(local.own), "backup_key") || anytrue([for name in ["recipients", "kms_key_id", "passphrase"] : can(local.merged_backup[name])])
  lacks_key    = can(keys(local.merged_backup)) && !local.is_encrypted
  has_secrets = anytrue([
    for name, block in try(merge(local.merged_backup, {}), {}) :
    block != null && (contains(["passphrase", "ping", "proxy", "rehearsal"], name) || try(block.access_key_id != null, false))
  ])
  # Uses indexes, because a conditional would convert both values to one type.
  backup = [
    null,
    local.merged_backup,
    try(merge({ secrets_version = local.etcd.secrets_version }, local.merged_backup), local.merged_backup),
  ][local.lacks_key ? 0 : local.has_secrets ? 2 : 1]

  # A restore reads the cluster's bucket with the controller's AWS credentials. ETCD_RESTORE_LOST affects only clusters that
  # are not in the state or have only new hosts, because that restore has no trigger.
  restore_s3 = try({ for name, value in local.backup.s3 : name => value if !contains(["access_key_id", "server_side_encryption", "sse_kms_key_id"], name) }, null)
  lost       = get_env("ETCD_RESTORE_LOST", "false") == "true" ? { from = "latest", gone_nodes = keys(lookup(local.own, "nodes", local.etcd.nodes)) } : null
  requested  = lookup(local.own, "restore", local.lost)

  # Matches a backup's path relative to the cluster's folder, its key and its URL, but not a path that starts with /, . or ~.
  is_in_bucket = can(regex("^(latest$|s3://|([^/.~][^/]*/)*[0-9]{4}/)", local.requested["from"]))
  restore      = try(merge({ s3 = local.is_in_bucket ? local.restore_s3 : null, from = local.requested["from"] }, local.requested), local.requested)

  # Ports that other units use on the same hosts.
  shared     = { for other, places in local.etcd.listens : other => setintersection(places, local.etcd.listens[local.name]) if other != local.name }
  ports      = { for other, places in local.shared : other => distinct([for place in places : reverse(split(":", place))[0]]) }
  collisions = [for other, ports in local.ports : "etcd/${other} also uses port ${join(" and ", ports)} on the same hosts" if length(ports) > 0]

  # An apply waits for the CA's unit only if the CA does not exist yet or may be restored, so that a failing CA never blocks
  # the repair of a cluster.
  find_ca = ["sh", "-c", "terragrunt output -json issuer --working-dir \"$0\" 2>/dev/null || true", "${local.live}/etcd/ca"]
  has_ca  = local.command == "apply" && local.lost == null && run_cmd(concat(["--terragrunt-quiet", "--terragrunt-global-cache"], local.find_ca)...) != ""
  follows = local.command == "apply" && local.name != local.etcd.first
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "etcd-cluster")

  # Checks new clusters only. Hosts reject ports that are in use, but cannot detect a conflict with another new cluster.
  before_hook "collision" {
    commands = ["plan", "apply"]
    execute = [
      "sh", "-c", "\"$TG_CTX_TF_PATH\" output -json endpoints >/dev/null 2>&1 || { echo \"$0\" >&2; exit 1; }",
      "${join("; ", local.collisions)}. Set different ports in etcd/${local.name}/cluster.hcl.",
    ]
    if = length(local.collisions) > 0
  }

  before_hook "misplaced" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", "etcd/${local.name}/cluster.hcl has inputs, which would be ignored. Move them into its locals block."]
    if       = can(keys(local.file.inputs))
  }

  before_hook "no_backups" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2", "Warning: etcd/${local.name} has no backups, and its backup settings are unused. Set ETCD_BACKUP_RECIPIENTS."]
    if       = local.lacks_key
  }
}

# A plan does not wait for other units.
dependencies {
  paths = concat(
    local.command == "plan" || local.has_ca ? [] : ["../ca"],
    local.follows ? ["../${local.etcd.first}"] : [],
  )
}

inputs = merge(
  local.etcd.deletion,
  {
    name           = local.name
    nodes          = local.etcd.nodes
    final_snapshot = local.etcd.final_snapshot

    # The second read is a retry. The CA's unit may start at the same time, and its outputs cannot be read while Terragrunt
    # regenerates its backend.tf.
    issuer = try(
      read_terragrunt_config("${local.live}/common/issuer.hcl"),
      read_terragrunt_config("${local.live}/common/issuer.hcl"),
    ).dependency.ca.outputs.issuer
  },
  local.own,
  { backup = local.backup, restore = local.restore },
)
