# The Proxmox login. If the environment has no complete one, the units that use Proxmox decrypt
# credentials.sops.yaml in this directory.
#
# Without SOPS: export PROXMOX_VE_API_TOKEN='terraform@pve!live=…'
# With SOPS:    cp credentials.example.yaml credentials.sops.yaml, write the values into it,
#               sops --encrypt --in-place credentials.sops.yaml, and commit it.
locals {
  file      = "${get_terragrunt_dir()}/credentials.sops.yaml"
  has_login = get_env("PROXMOX_VE_API_TOKEN", "") != "" || (get_env("PROXMOX_VE_USERNAME", "") != "" && get_env("PROXMOX_VE_PASSWORD", "") != "")

  # A conditional would evaluate both of its values.
  decrypted = merge([for file in [local.file] : yamldecode(sops_decrypt_file(file)) if fileexists(file) && !local.has_login]...)

  names = [
    "PROXMOX_VE_API_TOKEN",
    "PROXMOX_VE_USERNAME",
    "PROXMOX_VE_PASSWORD",
  ]
  values = { for name in local.names : name => get_env(name, tostring(try(local.decrypted[lower(name)], ""))) }

  environment = { for name, value in local.values : name => value if value != "" }
}
