# Settings that make a node a member of its cluster. A patch of cluster.controlPlane.endpoint, for example, also changes the
# issuer of service account tokens, so that all existing tokens are rejected. Such a change needs allow_identity_change.

locals {
  identity = [
    "cluster.aescbcEncryptionSecret", "cluster.aggregatorCA", "cluster.ca", "cluster.clusterName", "cluster.controlPlane.endpoint",
    "cluster.etcd.advertisedSubnets", "cluster.etcd.ca", "cluster.etcd.listenSubnets", "cluster.id", "cluster.network.dnsDomain",
    "cluster.network.podSubnets", "cluster.network.serviceSubnets", "cluster.secret", "cluster.secretboxEncryptionSecret",
    "cluster.serviceAccount", "cluster.token", "machine.ca", "machine.kubelet.nodeIP", "machine.token", "machine.type",
  ]

  # The state has the applied configurations, so this needs no talosctl.
  first_documents = {
    for name, node in var.nodes : name => {
      for side in ["applied", "desired"] : side => try(yamldecode(split("\n---\n", nonsensitive(local.texts[side][name]))[0]), null)
    } if !startswith(node.address, "mock-")
  }
  identity_values = {
    for name, sides in local.first_documents : name => {
      for side, document in sides : side => {
        for parts in [for path in local.identity : split(".", path)] : join(".", parts) => replace(
          jsonencode(try(document[parts[0]][parts[1]][parts[2]], length(parts) == 2 ? document[parts[0]][parts[1]] : null, null)),
          "/^({}|\\[]|\"\")$/", "null",
        )
      }
    } if sides.applied != null && sides.desired != null
  }

  # A value that the node already runs is no change. One that it got by other means is lost with its next configuration.
  reconfigured = setsubtract(var.rolling_upgrades ? toset(keys(var.nodes)) : local.changing, local.reverted)
  identity_changes = flatten([
    for name, sides in local.identity_values : [
      for path, value in sides.desired : { name = name, path = path }
      if try(
        contains(local.differences[name], path) && (value != sides.applied[path] || contains(local.reconfigured, name)),
        value != sides.applied[path],
      )
    ]
  ])
  changed_identity = sort(distinct(local.identity_changes[*].path))

  # It depends on the new values, so an override that is left behind allows no later change.
  identity_digest = substr(sha256(jsonencode([
    for path in local.changed_identity : distinct([for sides in local.identity_values : sides.desired[path]])
  ])), 0, 8)
  identity_change = "${join(",", local.changed_identity)}:${local.identity_digest}"

  allowed_identity_change = try(coalesce(var.allow_identity_change), module.settings[0].variables.allow_identity_change, null)
  identity_refusals = length(local.changed_identity) == 0 || local.allowed_identity_change == local.identity_change ? [] : [
    "This changes ${join(", ", local.changed_identity)} on ${join(", ", distinct(local.identity_changes[*].name))}.",
    contains(local.changed_identity, "cluster.controlPlane.endpoint") ? "That endpoint is the issuer of service account tokens, so all existing tokens would be rejected." : "Nodes with other values can leave the cluster, or lose access to its data.",
    "Make config generate the values that the nodes have. To change them anyway, set allow_identity_change = \"${local.identity_change}\" in the cluster.hcl of ${var.cluster_name}.",
  ]
}
