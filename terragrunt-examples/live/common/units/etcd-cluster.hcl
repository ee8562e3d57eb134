# An etcd cluster. Per-cluster settings are in cluster.hcl, named like the module's variables.

locals {
  live    = dirname(find_in_parent_folders("root.hcl"))
  etcd    = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  name    = basename(get_terragrunt_dir())
  command = get_terraform_command()

  file = read_terragrunt_config("${get_terragrunt_dir()}/cluster.hcl")
  own  = merge({}, local.file.locals)

  # README.md, "Shared settings", has the rule for merging.
  schema   = read_terragrunt_config("${local.live}/common/units/etcd-settings.hcl").locals
  defaults = { for key, value in local.etcd : key => value if contains(local.schema.names, key) }
  merged = merge(local.defaults, local.own, {
    for key, value in local.own : key => merge(local.defaults[key], value, {
      for name, block in value : name => merge(local.defaults[key][name], block) if name != "nodes" && can(keys(block)) && can(keys(local.defaults[key][name]))
    }) if !contains(local.schema.replaced, key) && can(keys(value)) && can(keys(local.defaults[key]))
  })
  settings = merge(local.merged, {
    for key in ["extra_options", "timeouts"] : key => { for name, value in local.merged[key] : name => value if value != null } if can(keys(local.merged[key]))
  })
  dropped = flatten([
    for key in setsubtract(local.schema.replaced, ["nodes"]) : try([for name in setsubtract(keys(local.defaults[key]), keys(local.own[key])) : "${key}.${name}"], [])
  ])

  merged_backup = [lookup(local.settings, "backup", null), {}][lookup(local.defaults, "backup", null) == null && !contains(keys(local.own), "backup") ? 1 : 0]
  is_encrypted  = lookup(local.settings, "backup_key", null) != null || anytrue([for name in ["recipients", "kms_key_id", "passphrase"] : can(local.merged_backup[name])])
  lacks_key     = can(keys(local.merged_backup)) && !local.is_encrypted

  # A restore test needs no identity with a KMS key, and the provider rejects a secrets_version without secrets.
  uses_kms = local.etcd.kms_key != "" && try(local.merged_backup.kms_key_id != null, false)
  has_secrets = anytrue([
    for name, block in try(merge(local.merged_backup, {}), {}) :
    block != null && anytrue([
      contains(["passphrase", "ping", "proxy"], name), name == "rehearsal" && !local.uses_kms,
      try(block.access_key_id != null, false), try(block.kms_credentials.access_key_id != null, false),
    ])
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
  lost       = read_terragrunt_config("${local.live}/common/switches.hcl").locals.is_on.ETCD_RESTORE_LOST ? { from = "latest", gone_nodes = concat(keys(local.settings.nodes), [local.new_hosts]) } : null
  requested  = lookup(local.settings, "restore", local.lost)

  # The provider does not accept a restore block that is already in the state as consent to another recovery, so the block must
  # change with the hosts. A trigger would also restore in place. gone_nodes ignores this entry, which cannot be a node key.
  new_hosts = try("replaced by ${join(", ", [for node in local.settings.nodes : try("${node.host} (${node.machine})", node.host)])}", "")

  # Matches a backup's path relative to the cluster's folder, its key and its URL, but not a path that starts with /, . or ~.
  is_in_bucket = can(regex("^(latest$|s3://|([^/.~][^/]*/)*[0-9]{4}/)", local.requested["from"]))
  restore      = try(merge({ s3 = local.is_in_bucket ? local.restore_s3 : null, from = local.requested["from"] }, local.etcd.restore_kms, local.requested), local.requested)

  # An unknown name must neither select the shared CA, nor add a dependency that fails the other units.
  ca_unit     = try(local.settings.ca_unit == null, true) ? "ca" : try(tostring(local.settings.ca_unit), "")
  is_ca_known = contains(keys(local.etcd.cas), local.ca_unit)
  ca          = "${local.live}/etcd/${local.ca_unit}"

  # An apply waits for the CA's unit only if the CA does not exist yet or may be restored, so that a failing CA never blocks
  # the repair of a cluster. Reading the output as a dependency would make Terragrunt cache its absence for the whole run.
  ca_states = [for _ in range(local.command == "apply" && local.lost == null && local.is_ca_known ? 1 : 0) : read_terragrunt_config("${local.ca}/terragrunt.hcl").remote_state]
  has_ca = anytrue([
    for state in local.ca_states : "" != run_cmd(
      "--terragrunt-quiet", "--terragrunt-global-cache", "sh", "${local.live}/common/units/has-output.sh",
      jsonencode({ terraform = { backend = { (state.backend) = { for key, value in state.config : key => value if !startswith(key, "skip_bucket_") } } } }), "issuer",
    )
  ])
  follows = local.command == "apply" && local.name != local.etcd.first

  errors = compact([
    local.is_ca_known ? "" : "The ca_unit of etcd/${local.name} is ${jsonencode(lookup(local.settings, "ca_unit", "ca"))}, but only these directories of etcd have a ca.hcl: ${join(", ", keys(local.etcd.cas))}. Correct the name, or copy etcd/ca.",
    local.ca_unit != "ca" && contains(keys(local.settings), "issuer") ? "etcd/${local.name} has both ca_unit and issuer. Remove one of them." : "",
    local.etcd.kms_key != "" && length(local.etcd.recipients) > 0 ? "Backups have one kind of encryption. Unset ETCD_BACKUP_RECIPIENTS or ETCD_BACKUP_KMS_KEY_ID." : "",
    local.etcd.kms_key == "" && local.etcd.key_ids.rehearsal_kms != null ? "ETCD_RESTORE_TEST_KMS_ACCESS_KEY_ID requires ETCD_BACKUP_KMS_KEY_ID." : "",
    local.etcd.kms_key == "" && local.etcd.ca_kms_key == "" && local.etcd.key_ids.kms != null ? "ETCD_BACKUP_KMS_ACCESS_KEY_ID requires ETCD_BACKUP_KMS_KEY_ID or ETCD_CA_BACKUP_KMS_KEY_ID." : "",
    local.etcd.is_outside_aws && try(local.settings.final_snapshot.kms_key_id == local.etcd.kms_key, false) && !can(local.settings.final_snapshot.kms_endpoint) ? "The final snapshot of etcd/${local.name} would use the same credentials for AWS KMS and a bucket outside AWS. Give final_snapshot age recipients or set it to null, in common/etcd.hcl or cluster.hcl." : "",
  ])
}

terraform {
  source = format(read_terragrunt_config("${local.live}/common/modules.hcl").locals.source, "etcd-cluster")

  before_hook "errors" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", join(" ", local.errors)]
    if       = length(local.errors) > 0
  }

  before_hook "misplaced" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", "etcd/${local.name}/cluster.hcl has inputs, which would be ignored. Move them into its locals block."]
    if       = can(keys(local.file.inputs))
  }

  before_hook "own_names" {
    commands = ["plan", "apply"]
    execute  = concat(["sh", "${local.live}/common/check-names.sh", "all", "The module has no input named", join(" ", local.schema.names)], keys(local.own))
  }

  before_hook "shared_names" {
    commands = ["plan", "apply"]
    execute  = concat(["sh", "${local.live}/common/check-names.sh", "near", "No cluster reads common/etcd.hcl's", join(" ", local.schema.names)], keys(local.etcd))
  }

  before_hook "shared_name" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2; exit 1", "common/etcd.hcl sets name, but clusters cannot share one. Rename that local."]
    if       = contains(keys(local.defaults), "name")
  }

  before_hook "dropped" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2", "Note: etcd/${local.name} replaces a shared setting whole, and so does not get ${join(", ", local.dropped)}."]
    if       = length(local.dropped) > 0
  }

  before_hook "no_backups" {
    commands = ["plan", "apply"]
    execute  = ["sh", "-c", "echo \"$0\" >&2", "Warning: etcd/${local.name} has no backups, and its backup settings are unused. Set ETCD_BACKUP_RECIPIENTS or ETCD_BACKUP_KMS_KEY_ID."]
    if       = local.lacks_key
  }
}

# A plan does not wait for other units.
dependencies {
  paths = concat(
    local.command == "plan" || local.has_ca || !local.is_ca_known ? [] : ["../${local.ca_unit}"],
    local.follows ? ["../${local.etcd.first}"] : [],
  )
}

inputs = merge(
  local.etcd.deletion,
  {
    name = local.name

    # The second read is a retry. The CA's unit may start at the same time, and its outputs cannot be read while Terragrunt
    # regenerates its backend.tf.
    issuer = !local.is_ca_known ? null : try(
      read_terragrunt_config("${local.ca}/issuer.hcl"),
      read_terragrunt_config("${local.ca}/issuer.hcl"),
    ).dependency.ca.outputs.issuer
  },
  { for key, value in local.settings : key => value if key != "ca_unit" },
  { backup = local.backup, restore = local.restore },
)
