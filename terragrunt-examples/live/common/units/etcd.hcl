# Settings that the CA units and the etcd cluster units share.

locals {
  live = dirname(find_in_parent_folders("root.hcl"))
  etcd = read_terragrunt_config("${local.live}/common/etcd.hcl").locals
  ssh  = read_terragrunt_config("${local.live}/common/ssh.hcl").locals

  # Only the paths of these files are passed on. restore.tfvars applies to all clusters, and ca-restore.tfvars to all CAs.
  unit         = basename(get_terragrunt_dir())
  is_ca        = contains(keys(local.etcd.cas), local.unit)
  secret_files = [for name in [local.is_ca ? "ca-restore" : "restore", local.unit] : "${local.etcd.secrets_directory}/${name}.tfvars"]

  # Ports that other units use on the same hosts. Hosts cannot detect a conflict between two units that do not exist yet.
  listens = merge({
    for name, ca in local.etcd.cas : name => try([for node in ca.nodes : "${node.host}:${try(coalesce(ca.port), 9000)}"], [])
    }, {
    for name, cluster in { for name, own in local.etcd.clusters : name => merge(local.etcd, own) } : name => [
      for pair in setproduct(
        try([for node in cluster.nodes : node.host], []),
        compact([for key, port in { client_port = "2379", peer_port = "2380", metrics_port = "" } : try(coalesce(tostring(cluster[key])), port)]),
      ) : join(":", pair)
    ]
  })
  shared     = { for other, places in local.listens : other => setintersection(places, lookup(local.listens, local.unit, [])) if other != local.unit }
  ports      = { for other, places in local.shared : other => distinct([for place in places : reverse(split(":", place))[0]]) }
  collisions = [for other, ports in local.ports : "etcd/${other} also uses port ${join(" and ", ports)} on the same hosts" if length(ports) > 0]

  ambient_variables = run_cmd("--terragrunt-quiet", "--terragrunt-global-cache", "${local.live}/common/check-inputs.sh", "--list")
}

terraform {
  extra_arguments "secrets" {
    commands           = get_terraform_commands_that_need_vars()
    optional_var_files = local.secret_files
  }

  # Checks new units only. Hosts reject ports that are in use, but cannot detect a conflict with another new unit.
  before_hook "collision" {
    commands = ["plan", "apply"]
    execute = [
      "sh", "-c", "\"$TG_CTX_TF_PATH\" output -json ${local.is_ca ? "issuer" : "endpoints"} >/dev/null 2>&1 || { echo \"$0\" >&2; exit 1; }",
      "${join("; ", local.collisions)}. Set different ports in etcd/${local.unit}/${local.is_ca ? "ca" : "cluster"}.hcl.",
    ]
    if = length(local.collisions) > 0
  }

  before_hook "secrets" {
    commands = ["plan", "apply"]
    execute  = concat(["${local.live}/common/check-secrets.sh"], local.secret_files)
  }

  before_hook "inputs" {
    commands = ["plan", "apply"]
    execute  = ["${local.live}/common/check-inputs.sh", local.ambient_variables]
  }
}

generate "provider" {
  path      = "provider.tf"
  if_exists = "overwrite_terragrunt"
  contents  = <<-EOF
    provider "etcd" {
      # With this name, an apply resumes what a cancelled job has created but not saved. A local path would not identify a state.
      state_name = ${get_env("TG_STATE_BUCKET", "") == "" ? "null" : "join(\"/\", [${jsonencode("${get_env("TG_STATE_ENDPOINT", "")}/${get_env("TG_STATE_BUCKET", "")}${trimprefix(get_terragrunt_dir(), local.live)}")}, terraform.workspace])"}

      ssh {
        user             = ${jsonencode(local.ssh.user)}
        private_key_file = ${jsonencode(local.ssh.private_key_file)}
        known_hosts_file = ${jsonencode(local.ssh.known_hosts_file)}
      }
      download {
        mirror = ${local.etcd.download_mirror == "" ? "null" : jsonencode(local.etcd.download_mirror)}
      }
    }
  EOF
}
