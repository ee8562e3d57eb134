# Refuses the settings that would be ignored, in the files of common that the unit uses and no module checks.
locals {
  is_etcd   = startswith(get_original_terragrunt_dir(), "${dirname(dirname(get_terragrunt_dir()))}/etcd/")
  supported = read_terragrunt_config("names.hcl").locals.files
  checked   = concat(["modules", "state"], local.is_etcd ? [] : ["install-schematic", "ipv6-prefixes", "proxmox", "versions"])

  # A local that its own file refers to is a helper. A missing or invalid file fails only the units that use it.
  unused = {
    for file in local.checked : file => try([
      for name in setsubtract(keys(read_terragrunt_config("../${file}.hcl").locals), local.supported[file]) :
      name if !can(regex("local[.]${name}\\b", file("${get_terragrunt_dir()}/../${file}.hcl")))
    ], [])
  }

  # HCL has no function that raises an error, but a failed conversion prints its argument.
  refusal = [
    for file, names in local.unused : [
      for name in names :
      tobool("Nothing was run. In common/${file}.hcl, ${name} is not supported. Supported settings: ${join(", ", local.supported[file])}.")
    ]
  ]
}

inputs = {}
