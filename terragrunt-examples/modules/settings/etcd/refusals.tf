# Hosts reject a port that is in use, but cannot detect a conflict between two units that do not exist yet.
locals {
  cas = { for unit, own in local.given.cas : unit => merge(local.ca_defaults[unit], own) }
  listeners = {
    for unit, settings in merge(local.cas, { for unit, own in local.given.clusters : unit => merge(local.shared, own) }) : unit => {
      hosts = try([for node in settings.nodes : node.host], [])
      ports = compact([
        for name, default in can(local.cas[unit]) ? { port = "9000" } : { client_port = "2379", peer_port = "2380", metrics_port = "" } :
        try(coalesce(tostring(settings[name])), default)
      ])
    }
  }
  own_listener = lookup(local.listeners, local.unit, { hosts = [], ports = [] })
  collisions = flatten([
    for unit, other in local.listeners : [
      for port in setintersection(other.ports, local.own_listener.ports) :
      "etcd/${unit} also uses port ${port} on the same hosts. Set another port in ${local.file}."
    ] if var.is_new && unit != local.unit && length(setintersection(other.hosts, local.own_listener.hosts)) > 0
  ])
}

locals {
  file    = "etcd/${local.unit}/${var.kind}.hcl"
  ca_unit = try(local.merged.ca_unit, "ca")
  secrets = setintersection(local.names.secret, concat(keys(local.own), keys(local.shared)))

  # The name selects the CA's folder of backups, and its files on the members' hosts.
  namesakes = [for unit, ca in local.cas : "etcd/${unit}" if unit != local.unit && ca.name == try(local.merged.name, null)]

  final_uses_aws    = try(local.merged.final_snapshot.kms_key_id == local.written.kms_key_id, false)
  final_has_own_kms = try(local.merged.final_snapshot.kms_endpoint != null, false)

  # With none of these, a new CA generates its root.
  root_sources = ["import_certificate", "import_certificate_file", "parent_root", "take_over_unit"]
  has_root     = local.restore != null || anytrue([for name in local.root_sources : try(local.merged[name] != null, false)])

  # Each rule is a condition and its message.
  rules = {
    both = [
      [length(local.given.misplaced) > 0, "${local.file} has inputs, which would be ignored. Move them into its locals block."],
      [length(local.secrets) > 0, "Settings are not secret. Move ${join(" and ", local.secrets)} to the unit's file of secrets."],
      [can(local.blocks.recipients) && can(local.blocks.kms_key_id), "Backups have one kind of encryption. Remove recipients or kms_key_id."],
    ]
    cluster = [
      [can(local.shared.name), "common/etcd.hcl sets name, but clusters cannot share one. Rename that local."],
      [
        local.has_backup && !can(local.blocks.s3) && !can(local.blocks.directory),
        "Backups without a bucket need backup_directory in common/etcd.hcl, such as \"/var/backups/etcd\". Move any backups in /var/lib/etcd/backups there.",
      ],
      [local.ca_unit != "ca" && can(local.merged.issuer), "etcd/${local.unit} has both ca_unit and issuer. Remove one of them."],
      [
        can(var.settings.cas) && !can(local.merged.issuer) && !can(local.cas[local.ca_unit]),
        "ca_unit is ${jsonencode(local.ca_unit)}, but only these directories of etcd have a ca.hcl: ${join(", ", keys(local.cas))}.",
      ],
      [
        local.is_outside_aws && local.final_uses_aws && !local.final_has_own_kms,
        "A final snapshot cannot use both AWS KMS and a bucket outside AWS. Give final_snapshot age recipients, or set it to null.",
      ],
    ]
    ca = [
      [
        var.is_new && try(local.merged.root_fingerprint != null, false) && !local.has_root,
        "${local.file} has the root_fingerprint of an existing CA, but the unit has no state. To restore that CA from its bucket, set ETCD_RESTORE_LOST=true, or else set restore in that file. To import it, or to create another one, first remove root_fingerprint.",
      ],
      [local.has_backup && !can(local.blocks.s3) && !can(local.blocks.directory), "A CA's backup requires backup.s3.bucket in common/etcd.hcl."],
      [
        try(local.blocks.kms_key_id == local.written.kms_key_id, false),
        "Whoever can restore a cluster could decrypt the CA's keys. Give backup and ca_backup different KMS keys.",
      ],
      [
        local.unit != "ca" && length(local.namesakes) > 0,
        "The CA of ${join(" and ", local.namesakes)} has the same name. Set another name in ${local.file}.",
      ],
    ]
  }
  refusals = concat(
    local.outdated, module.names.refusals, local.unused_helpers, local.misplaced_ca_settings, local.collisions,
    [for rule in concat(local.rules.both, local.rules[var.kind]) : rule[1] if rule[0]],
  )

  dropped = flatten([
    for name in setsubtract(local.replaced, ["nodes"]) :
    try([for key in setsubtract(keys(local.shared[name]), keys(local.own[name])) : "${name}.${key}"], []) if !local.is_ca
  ])
}

check "replaced" {
  assert {
    condition     = length(local.dropped) == 0
    error_message = "etcd/${local.unit} replaces a shared setting whole, and so does not get ${join(", ", local.dropped)}."
  }
}
