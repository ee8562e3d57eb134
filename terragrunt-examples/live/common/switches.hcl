# The switches in the environment. Each accepts true; false, 0, no or off in any case; and an empty value as unset.
locals {
  off = ["false", "0", "no", "off"]

  # With any other value, a protection stays on.
  protections = {
    ETCD_PROTECTED   = true
    TALOS_PROTECTED  = true
    TG_STATE_ENCRYPT = get_env("TG_STATE_ENDPOINT", "") == ""
  }

  # These are off by default, and any other value is refused.
  others = ["ETCD_DELETE_DATA", "ETCD_FORGET_UNREACHABLE", "ETCD_RESTORE_LOST", "ETCD_RESTORE_TEST", "PROXMOX_VE_INSECURE"]

  given   = { for name in concat(keys(local.protections), local.others) : name => get_env(name, "") if get_env(name, "") != "" }
  is_on   = merge(local.protections, { for name in local.others : name => false }, { for name, value in local.given : name => !contains(local.off, lower(value)) })
  invalid = [for name, value in local.given : name if contains(local.others, name) && local.is_on[name] && value != "true"]

  # HCL has no function that raises an error, but a failed conversion prints its argument.
  refusal = [for name in local.invalid : tobool("Nothing was run, because ${name} is invalid. Set it to true or false, or unset it.")]
}
