# Finds the Talos clusters by their directories, so that a copied directory also gets its networks.
locals {
  overrides = read_terragrunt_config("../environment.hcl").locals.overrides
  proxmox   = merge(read_terragrunt_config("../proxmox.hcl").locals, local.overrides.proxmox)
  versions  = read_terragrunt_config("../versions.hcl").locals
  shared    = merge({}, read_terragrunt_config("../clusters.hcl").locals)

  # The identity of each cluster, or null if its file is invalid.
  directory = "${get_terragrunt_dir()}/../../clusters"
  clusters = {
    for file in fileset(local.directory, "*/cluster.hcl") : dirname(file) => try({
      for name, value in read_terragrunt_config("${local.directory}/${file}").locals :
      name => value if contains(["cluster_name", "cluster_id", "network"], name)
    }, null)
  }

  # Network 100 is for everything outside the clusters.
  ids = concat([100], [for cluster in local.clusters : cluster.cluster_id if can(cluster.cluster_id)])

  # The variable `settings` of the networks and the firewall, and the part of it that all clusters share.
  identities = {
    clusters = local.clusters
    shared   = { network = lookup(local.shared, "network", {}) }
    prefixes = read_terragrunt_config("../ipv6-prefixes.hcl").locals.prefixes
    destroys = get_terraform_command() == "destroy"
  }
  settings = merge(local.identities, { shared = local.shared })

  # What the units read before the module has checked the settings.
  defaults = merge({ cluster_name = "", cluster_id = 0, controlplanes = 0, workers = 0, proxmox_nodes = [] }, local.shared)

  # Every unit refuses, because `run --all` destroys the secrets before the VMs. A saved plan is refused when it is created.
  is_protected    = lookup(local.overrides.clusters, "deletion_protection", true)
  arguments       = concat(get_terraform_cli_args(), [for end in ["", "_${get_terraform_command()}"] : get_env("TF_CLI_ARGS${end}", "")])
  destroys        = get_terraform_command() == "destroy" || can(regex("(^|[\\s'\"])--?destroy(=[tT1]|[\\s'\"]|$)", join(" ", local.arguments)))
  refuses_destroy = local.is_protected && local.destroys

  # The secrets of the backups are beside those of the etcd units.
  etcd              = merge(try(read_terragrunt_config("../etcd.hcl").locals, {}), local.overrides.etcd)
  secrets_directory = lookup(local.etcd, "secrets_directory", "${get_env("HOME", "")}/.config/etcd-secrets")

  generating_commands = concat(["init", "output", "show", "state", "validate"], get_terraform_commands_that_need_vars())

  registry_mock = {
    talos_image_file_ids  = { for node in local.proxmox.nodes : node => "${local.proxmox.image_storage}:iso/mock-talos-image.iso" }
    talos_image_file_name = "mock-talos-image.iso"
    talos_image_id        = "mock-schematic-id"
    talos_version         = local.versions.talos_version
    kubernetes_version    = local.versions.kubernetes_version
  }

  provider = <<-EOF
    provider "proxmox" {
      endpoint = ${jsonencode(local.proxmox.endpoint)}
      insecure = ${local.proxmox.insecure}
    }
  EOF
}
