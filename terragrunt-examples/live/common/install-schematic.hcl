# Contents of the image that every cluster boots and installs.
locals {
  versions = read_terragrunt_config("${get_terragrunt_dir()}/versions.hcl").locals

  # factory: Image Factory assembles an image from official extensions. Nothing is built locally.
  # imager: the imager runs on build_host and also supports custom extensions, such as FRR for BGP.
  mode        = "factory"
  factory_url = "https://factory.talos.dev"

  # Factory mode: official extensions by name. Image Factory selects the builds for the Talos version. The order affects the
  # image ID.
  install_system_extensions = [
    "siderolabs/intel-ucode",
    "siderolabs/qemu-guest-agent",
    "siderolabs/crun",
    "siderolabs/ctr",
  ]

  # Imager mode: the same extensions as image references for this Talos version, as listed in the image-digests file of
  # ghcr.io/siderolabs/extensions:<talos_version>. The plan warns if they are those of another minor version.
  install_system_extensions_version = "v1.11"
  install_system_extension_images = [
    "ghcr.io/siderolabs/intel-ucode:20250812@sha256:31142ac037235e6779eea9f638e6399080a1f09e7c323ffa30b37488004057a5",
    "ghcr.io/siderolabs/qemu-guest-agent:10.0.2@sha256:9720300de00544eca155bc19369dfd7789d39a0e23d72837a7188f199e13dc6c",
    "ghcr.io/siderolabs/crun:1.24@sha256:157f1c563931275443dd46fbc44c854c669f5cf4bbc285356636a57c6d33caed",
    "ghcr.io/siderolabs/ctr:v2.1.5@sha256:73abe655f96bb40a02fc208bf2bed695aa02a85fcd93ff521a78bb92417652c5",
  ]

  # Custom extensions. Imager mode only. registry.example.org is a placeholder for your own registry, here and below.
  install_custom_extensions = [
    "registry.example.org/infra/talos-frr-extension:v1.0.18",
  ]

  # Whether to build the FRR extension in artifacts/extension instead of using the image above. Its tag ends with a short
  # content hash: v1.0.18-1a2b3c4d.
  build_extension      = false
  extension_repository = "registry.example.org/infra/talos-frr-extension"
  extension_version    = "v1.0.18"
  container_engine     = "docker"

  # Talos 1.11 and later support only the unified cgroup hierarchy; the argument is for older versions. Never set
  # talos.platform here. It overrides the boot image's platform, so a new VM would not receive its addresses from Proxmox.
  install_kernel_args = [
    "talos.unified_cgroup_hierarchy=1",
  ]

  # Imager mode: the published names. A name that already refers to different content is rejected, so changing extensions
  # within one Talos version requires new names, such as the tag v1.12.0-frr-1.0.19. null generates names with a short
  # content hash, as in factory mode.
  installer_repository = "registry.example.org/infra/talos-frr-installer"
  installer_tag        = local.versions.talos_version
  iso_name             = "talos-frr-${local.versions.talos_version}-${local.versions.talos_platform}-${local.versions.talos_architecture}.iso"
  artifact_repository  = "registry.example.org/infra/talos-frr-images"
  build_host           = ""

  # The absolute path of the registry's CA certificate, if the system does not trust it.
  registry_ca_file = null
}
