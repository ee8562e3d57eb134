terraform {
  required_version = ">= 1.11"
}

locals {
  # A tag is the version, a pre-release if it is one, and anything else after a hyphen. A digest may follow.
  tag_version = ":v?(1\\.[0-9]+\\.[0-9]+(?:-(?:alpha|beta|rc)\\.[0-9]+)?)(?:-[^/@]*)?(?:@.*)?$"
}

variable "overrides" {
  description = "The cluster's artifact_overrides. A null value is treated as unset."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = length(setsubtract(keys(var.overrides), ["installer_image", "iso_file_id", "talos_version", "kubernetes_version"])) == 0
    error_message = "artifact_overrides has unknown keys: ${join(", ", setsubtract(keys(var.overrides), ["installer_image", "iso_file_id", "talos_version", "kubernetes_version"]))}. Supported keys are installer_image, iso_file_id, talos_version and kubernetes_version."
  }

  validation {
    condition = (
      lookup(var.overrides, "installer_image", null) == null
      || lookup(var.overrides, "talos_version", null) != null
      || can(regex(local.tag_version, var.overrides["installer_image"]))
    )
    error_message = "The tag of installer_image in artifact_overrides does not start with a Talos version, as v1.12.0-frr-1.0.19 does. Also set talos_version."
  }

  validation {
    condition = (
      lookup(var.overrides, "installer_image", null) != null
      || var.shared_talos_version == null
      || lookup(var.overrides, "talos_version", null) == null
      || trimprefix(coalesce(lookup(var.overrides, "talos_version", null), "-"), "v") == trimprefix(coalesce(var.shared_talos_version, "-"), "v")
    )
    error_message = "artifact_overrides sets talos_version to ${coalesce(lookup(var.overrides, "talos_version", null), "null")} without installer_image, so the shared installer would install ${coalesce(var.shared_talos_version, "another version")}. Set installer_image, or remove talos_version."
  }

  validation {
    condition     = alltrue([for value in values(var.overrides) : value != ""])
    error_message = "artifact_overrides contains an empty string. To use the shared artifact, remove the key or set it to null."
  }
}

variable "shared_talos_version" {
  description = "Talos version that the shared installer was built for, or null if the unit does not use it."
  type        = string
  default     = null
}

output "has_own_iso" {
  description = "Whether the cluster uses a custom boot image."
  value       = lookup(var.overrides, "iso_file_id", null) != null
}

output "has_own_installer" {
  description = "Whether the cluster uses a custom installer image."
  value       = lookup(var.overrides, "installer_image", null) != null
}

output "tagged_talos_version" {
  description = "Talos version in the tag of the custom installer. Null without one, or if talos_version is set."
  value       = lookup(var.overrides, "talos_version", null) != null ? null : try("v${regex(local.tag_version, var.overrides["installer_image"])[0]}", null)
}
