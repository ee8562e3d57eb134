include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "talos" {
  path = find_in_parent_folders("common/units/talos.hcl")
}

include "config" {
  path = find_in_parent_folders("common/units/config.hcl")
}
