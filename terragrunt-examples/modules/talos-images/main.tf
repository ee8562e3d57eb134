module "no_mocks" {
  source = "../no-mocks"
  values = var.custom_extensions
}

resource "talos_artifact" "this" {
  provider = etcd

  talos_version      = var.talos_version
  kubernetes_version = var.kubernetes_version
  platform           = var.platform
  architecture       = var.architecture
  mode               = var.mode
  factory_url        = var.mode == "factory" ? var.factory_url : null

  # Image Factory expects names: ghcr.io/siderolabs/crun:1.24@sha256:… becomes siderolabs/crun.
  extensions       = var.mode == "factory" ? [for extension in var.system_extensions : try(regex("^[^/]+/(siderolabs/[a-z0-9-]+):", extension)[0], extension)] : null
  extension_images = var.mode == "imager" ? concat(var.system_extensions, var.custom_extensions) : null
  kernel_args      = var.kernel_args

  image_format        = "iso"
  file_name           = var.iso_name
  artifact_repository = var.artifact_repository

  dynamic "builder" {
    for_each = var.mode == "imager" ? [var.builder] : []
    content {
      host        = builder.value.host
      user        = builder.value.user
      ssh_profile = builder.value.ssh_profile
      host_key    = builder.value.host_key
      engine      = builder.value.engine
    }
  }

  dynamic "installer" {
    for_each = var.installer[*]
    content {
      repository = installer.value.repository
      tag        = installer.value.tag
      platform   = installer.value.platform
    }
  }

  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "Talos images: ${self.status}"
    }
  }

  depends_on = [module.no_mocks]
}

locals {
  pinned_for = coalesce(var.system_extensions_version, var.talos_version)
}

check "extensions" {
  assert {
    condition = var.mode != "imager" || try(split(".", local.pinned_for)[1] == split(".", var.talos_version)[1], false)
    error_message = join("\n", [
      "The extensions are pinned for Talos ${local.pinned_for}. Update them and their version in common/install-schematic.hcl from:",
      "  crane export ghcr.io/siderolabs/extensions:v${trimprefix(var.talos_version, "v")} - | tar -xO image-digests",
    ])
  }
}
