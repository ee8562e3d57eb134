include "root" {
  path = find_in_parent_folders("root.hcl")
}

include "backup" {
  path = find_in_parent_folders("common/units/backup.hcl")
}
