# Builds the image. This works even while Proxmox is down.
resource "talos_artifact" "this" {
  provider            = etcd
  talos_version       = "v1.11.5"
  extensions          = ["siderolabs/qemu-guest-agent"]
  artifact_repository = "ghcr.io/acme/talos-images"
}

# Uploads it to Proxmox. In a separate state, pass `image` as an output and use that as `source`.
resource "talos_artifact_copy" "pve" {
  provider = etcd
  source   = talos_artifact.this.image

  proxmox {
    storage = "resources"
    nodes   = ["pve01", "pve02", "pve03"]
  }
}
