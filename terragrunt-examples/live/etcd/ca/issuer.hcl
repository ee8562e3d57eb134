# The issuer output of this unit. Reading it through this file does not make a cluster wait for this unit.
locals {
  ca   = read_terragrunt_config("${get_terragrunt_dir()}/../../common/etcd.hcl").locals.cas[basename(get_terragrunt_dir())]
  port = try(coalesce(local.ca.port), 9000)
}

dependency "ca" {
  config_path = get_terragrunt_dir()

  # The mock describes the future CA. Its fingerprint is unknown until the CA is created.
  mock_outputs = {
    issuer = {
      directory        = try("/etc/step-ca-${local.ca.instance}", "/etc/step-ca")
      name             = "mock-${basename(get_terragrunt_dir())}"
      nodes            = []
      port             = local.port
      provisioner      = "etcd-provisioner"
      root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
      urls             = [for node in local.ca.nodes : "https://${node.host}:${local.port}"]
    }
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}
