# An etcd cluster that uses the shared CA. Per-cluster settings are in cluster.hcl, named like the module's variables.

locals {
  live    = dirname(find_in_parent_folders("root.hcl"))
  etcd    = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  name    = basename(get_terragrunt_dir())
  command = get_terraform_command()

  # Ports that other units use on the same hosts.
  shared     = { for other, places in local.etcd.listens : other => setintersection(places, local.etcd.listens[local.name]) if other != local.name }
  ports      = { for other, places in local.shared : other => distinct([for place in places : reverse(split(":", place))[0]]) }
  collisions = [for other, ports in local.ports : "etcd/${other} also uses port ${join(" and ", ports)} on the same hosts" if length(ports) > 0]

  # An apply waits for the CA's unit only if the CA does not exist yet, so that a failing CA never blocks the repair of a
  # cluster.
  find_ca = ["sh", "-c", "terragrunt output -json issuer --working-dir \"$0\" 2>/dev/null || true", "${local.live}/etcd/ca"]
  has_ca  = local.command == "apply" && run_cmd(concat(["--terragrunt-quiet", "--terragrunt-global-cache"], local.find_ca)...) != ""
  follows = local.command == "apply" && local.name != local.etcd.first
}

terraform {
  source = "${local.live}/../modules//etcd-cluster"

  # Checks new clusters only. Hosts reject ports that are in use, but cannot detect a conflict with another new cluster.
  before_hook "collision" {
    commands = ["plan", "apply"]
    execute = [
      "sh", "-c", "\"$TG_CTX_TF_PATH\" output -json endpoints >/dev/null 2>&1 || { echo \"$0\" >&2; exit 1; }",
      "${join("; ", local.collisions)}. Set different ports in etcd/${local.name}/cluster.hcl.",
    ]
    if = length(local.collisions) > 0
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
    name   = local.name
    nodes  = local.etcd.nodes
    backup = local.etcd.backup
    issuer = read_terragrunt_config("${local.live}/common/issuer.hcl").dependency.ca.outputs.issuer
  },
  local.etcd.clusters[local.name],
)
