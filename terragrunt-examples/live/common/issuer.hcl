# The issuer output of the CA's unit. Reading it through this file does not make a unit wait for the CA's unit.
locals {
  etcd = read_terragrunt_config("${get_terragrunt_dir()}/etcd.hcl").locals
}

dependency "ca" {
  config_path = "${get_terragrunt_dir()}/../etcd/ca"

  # The mock describes the future CA. Its fingerprint is unknown until the CA is created.
  mock_outputs = {
    issuer = {
      directory        = "/etc/step-ca"
      name             = "mock-ca"
      nodes            = []
      port             = 9000
      provisioner      = "etcd-provisioner"
      root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
      urls             = [for node in local.etcd.ca_nodes : "https://${node.host}:9000"]
    }
  }
  mock_outputs_allowed_terraform_commands = ["init", "validate", "plan", "show", "destroy"]
}
