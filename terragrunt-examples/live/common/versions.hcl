# The only place where versions are set. A change builds new artifacts alongside the old ones. A cluster changes only when
# you apply it.
locals {
  talos_version      = "v1.13.9"
  kubernetes_version = "1.35.4"
  talos_platform     = "nocloud"
  talos_architecture = "amd64"
  cilium_version     = "1.19.3"
}
