# Finds settings that nothing reads, such as snapshot_cuont, and the name that was probably meant.

variable "sections" {
  description = "The names that each part of a file sets, and those that it supports. With has_helpers, only misspellings are refused."
  type = list(object({
    file        = string
    prefix      = optional(string, "")
    names       = set(string)
    supported   = list(string)
    has_helpers = optional(bool, false)
  }))
}

locals {
  unknown = flatten([
    for section in var.sections : [for name in setsubtract(section.names, section.supported) : merge(section, { name = name })]
  ])

  # One typing error changes at most two of a name's unordered pairs of adjacent letters.
  pairs = {
    for name in toset(flatten([local.unknown[*].name, local.unknown[*].supported])) :
    name => [for start in range(length(name) + 1) : join("", sort(split("", substr(" ${name} ", start, 2))))]
  }
  similar = [
    for found in local.unknown : join(" or ", [
      for known in found.supported : known
      if contains(["etcd_${found.name}", "${found.name}_ms", "${found.name}_bytes"], known) || max(
        length(setsubtract(local.pairs[known], local.pairs[found.name])),
        length(setsubtract(local.pairs[found.name], local.pairs[known])),
      ) <= (length(found.name) < 10 ? 2 : 4)
    ])
  ]
}

output "refusals" {
  description = "One message for each such name."
  value = [
    for index, found in local.unknown : join(" ", [
      "${found.file} sets ${found.prefix}${found.name}, which is not supported.",
      local.similar[index] == "" ? "Supported settings: ${join(", ", found.supported)}." : "Did you mean ${local.similar[index]}?",
    ]) if !found.has_helpers || local.similar[index] != ""
  ]
}
