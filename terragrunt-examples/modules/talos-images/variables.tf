variable "talos_version" {
  description = "Talos version."
  type        = string
}

variable "kubernetes_version" {
  description = "Kubernetes version of the clusters. It is only passed through to the outputs and does not affect the image."
  type        = string
}

variable "platform" {
  description = "Platform of the boot image."
  type        = string
}

variable "architecture" {
  description = "CPU architecture of the VMs."
  type        = string
}

variable "mode" {
  description = "factory: Image Factory assembles an image from official extensions. imager: the imager runs on a build host and also supports custom extensions."
  type        = string
  default     = "factory"
  validation {
    condition     = contains(["factory", "imager"], var.mode)
    error_message = "mode is \"${var.mode}\": it must be factory or imager."
  }
}

variable "factory_url" {
  description = "Image Factory URL. If null, the public instance is used."
  type        = string
  default     = null
}

variable "system_extensions" {
  description = "Ordered list of official extensions. The imager requires image references with a tag and a digest. Image Factory accepts names or references, uses only the name, and selects the build for the Talos version."
  type        = list(string)
  validation {
    condition     = var.mode != "factory" || alltrue([for name in var.system_extensions : can(regex("^(siderolabs/[a-z0-9-]+|[^/]+/siderolabs/[a-z0-9-]+:[^@:]+@sha256:[0-9a-f]{64})$", name))])
    error_message = "In factory mode, system_extensions must be names such as siderolabs/crun, or official images with a tag and a digest. Invalid entries: ${join(", ", [for name in var.system_extensions : name if !can(regex("^(siderolabs/[a-z0-9-]+|[^/]+/siderolabs/[a-z0-9-]+:[^@:]+@sha256:[0-9a-f]{64})$", name))])}"
  }
  validation {
    condition     = var.mode != "imager" || alltrue([for image in var.system_extensions : can(regex("^[^/]+/siderolabs/[a-z0-9-]+:[^@:]+@sha256:[0-9a-f]{64}$", image))])
    error_message = "In imager mode, system_extensions must be official images with a tag and a digest, such as ghcr.io/siderolabs/crun:1.24@sha256:<digest>. Invalid entries: ${join(", ", [for image in var.system_extensions : image if !can(regex("^[^/]+/siderolabs/[a-z0-9-]+:[^@:]+@sha256:[0-9a-f]{64}$", image))])}"
  }
}

variable "custom_extensions" {
  description = "Images of custom extensions. Imager mode only."
  type        = list(string)
  default     = []
  validation {
    condition     = var.mode == "imager" || length(var.custom_extensions) == 0
    error_message = "custom_extensions requires imager mode, because Image Factory supports only official extensions. Set mode to imager."
  }
}

variable "kernel_args" {
  description = "Kernel arguments."
  type        = list(string)
  default     = []
}

variable "iso_name" {
  description = "File name of the boot image. If null, a name with a short content hash is generated."
  type        = string
  default     = null
}

variable "builder" {
  description = "Build host for the imager. It must have Docker or Podman and be reachable over SSH."
  type = object({
    host        = string
    user        = optional(string)
    ssh_profile = optional(string)
    host_key    = optional(string)
    engine      = optional(string)
  })
  default = null
  validation {
    condition     = var.mode != "imager" || try(var.builder.host, "") != ""
    error_message = "Imager mode requires builder. Set build_host in common/install-schematic.hcl to a host with Docker or Podman."
  }
}

variable "installer" {
  description = "Repository that the installer is pushed to. If null in factory mode, the installer hosted by Image Factory is used."
  type = object({
    repository = string
    tag        = optional(string)
    platform   = optional(string, "metal")
  })
  default = null
  validation {
    condition     = var.mode != "imager" || var.installer != null
    error_message = "Imager mode requires installer. Set the repository that the installer is pushed to."
  }
}

variable "artifact_repository" {
  description = "Repository that stores the boot image by digest, to avoid rebuilds. Recommended in imager mode, because builds are not reproducible."
  type        = string
  default     = null
}

variable "system_extensions_version" {
  description = "In imager mode, the version of Talos for which system_extensions are pinned, such as v1.13."
  type        = string
  default     = null
}
