# Talos rejects machine.network.hostname beside a HostnameConfig, and siderolabs/talos before 0.10 cannot parse one. Whether
# one is generated depends on the versions of both, so the patch follows what the provider generates.

variable "generated" {
  description = "A machine configuration without patches."
  type        = string
}

variable "names" {
  description = "Names of the nodes."
  type        = set(string)
}

output "patches" {
  description = "Configuration patch that sets the hostname, by node name."
  value = {
    for name in var.names : name => (
      strcontains(var.generated, "\nkind: HostnameConfig\n")
      ? yamlencode({ apiVersion = "v1alpha1", kind = "HostnameConfig", auto = "off", hostname = name })
      : yamlencode({ machine = { network = { hostname = name } } })
    )
  }
}
