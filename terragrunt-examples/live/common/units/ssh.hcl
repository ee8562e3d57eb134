# Passes common/ssh.hcl to the provider's ssh block.
#
# A saved plan contains the generated files, so a login in them would also be used by the job that applies the plan. The
# values therefore reach the block through an ephemeral variable, which each run sets anew.
locals {
  overrides = read_terragrunt_config("../environment.hcl").locals.overrides.ssh
  names     = read_terragrunt_config("names.hcl").locals
  written   = merge({}, read_terragrunt_config("../ssh.hcl").locals, local.overrides)

  jump_blocks = ["bastion", "jump_host"]
  jump_hosts  = { for block in local.jump_blocks : block => try(local.written[block][*], []) }

  # The workflows pass one key and one known_hosts file, so a jump host without its own uses those.
  alternatives = { private_key_file = ["agent"], known_hosts_file = ["host_key", "known_hosts"] }
  settings = merge({ for name, value in local.written : name => value if contains(local.names.files.ssh, name) }, {
    for block, hosts in local.jump_hosts : block => [
      for host in hosts : merge({
        for name, others in local.alternatives : name => lookup(local.written, name, null) if length(setintersection(keys(host), others)) == 0
      }, host) if can(host.host)
    ]
  })

  secrets = {
    passphrase    = "Export ETCD_SSH_PASSPHRASE, or add the key to the SSH agent."
    password      = "Log in with a key: set private_key_file."
    private_key   = "Set private_key_file, or set that to null and export ETCD_SSH_PRIVATE_KEY."
    sudo_password = "Log in as root, or as a user with NOPASSWD."
  }
  of_jump_hosts = flatten([
    for block, hosts in local.jump_hosts : [for host in hosts : [for name in try(keys(host), []) : { block = block, name = name }]]
  ])
  mistakes = concat(
    [for name, advice in local.secrets : "${name} is a secret. ${advice}" if can(local.written[name])],
    [
      for name in setsubtract(keys(local.written), concat(local.names.files.ssh, keys(local.secrets))) :
      "${name} is not supported. Supported settings: ${join(", ", local.names.files.ssh)}."
      if !can(regex("local[.]${name}\\b", file("${get_terragrunt_dir()}/../ssh.hcl")))
    ],
    [
      for block, hosts in local.jump_hosts : "${block} needs a host, as in { host = NAME }."
      if !alltrue([for host in hosts : can(host.host)])
    ],
    [
      for found in local.of_jump_hosts : "${found.block}.${found.name} is a secret. Set its private_key_file, or use the SSH agent."
      if can(local.secrets[found.name])
    ],
    [
      for found in local.of_jump_hosts :
      "${found.block}.${found.name} is not supported. Supported settings: ${join(", ", local.names.jump_host)}."
      if !contains(concat(local.names.jump_host, keys(local.secrets)), found.name)
    ],
  )

  # HCL has no function that raises an error, but a failed conversion prints its argument.
  refusal = [for mistake in local.mistakes : tobool("Nothing was run. In common/ssh.hcl, ${mistake}")]

  # The unit sets TF_VAR_login to a JSON object with the keys ssh and, optionally, read_only.
  variable = <<-EOF
    variable "login" {
      type      = string
      default   = "{}"
      ephemeral = true
    }

    locals {
      login = jsondecode(var.login)
    }
  EOF

  block = <<-EOF
    ssh {
    %{for name in setsubtract(local.names.files.ssh, local.jump_blocks)~}
      ${name} = try(local.login.ssh.${name}, null)
    %{endfor~}
    %{for block in local.jump_blocks~}
      dynamic "${block}" {
        for_each = try(local.login.ssh.${block}, [])
        content {
    %{for name in local.names.jump_host~}
          ${name} = try(${block}.value.${name}, null)
    %{endfor~}
        }
      }
    %{endfor~}
    }
  EOF
}
