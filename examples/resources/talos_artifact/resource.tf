# Set `provider`, because the type name does not start with "etcd_".
resource "talos_artifact" "this" {
  provider           = etcd
  talos_version      = "v1.11.5"
  kubernetes_version = "1.31.4"
  extensions = [
    "siderolabs/intel-ucode",
    "siderolabs/qemu-guest-agent",
  ]
  kernel_args = ["net.ifnames=0"]

  # The image is uploaded once to a shared storage, or once per node to a local one.
  proxmox {
    storage = "resources"
    nodes   = ["pve01", "pve02", "pve03"]
  }

  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "The image is not ready: ${self.status}"
    }
  }
}

# Pass these to the virtual machines and the machine configurations.
output "talos_image_file_ids" {
  value = talos_artifact.this.talos_image_file_ids
}

output "installer_image" {
  value = talos_artifact.this.installer_image
}

# A custom system extension needs the imager, which runs in a container on your own build host.
resource "talos_artifact" "frr" {
  provider      = etcd
  talos_version = "v1.11.5"
  mode          = "imager"

  # A private image needs `docker login` only on the machine that runs the apply.
  extension_images = ["registry.example.org/infra/talos-frr-extension:v1.0.18"]

  builder {
    host = "10.0.0.5" # reached over SSH; needs Podman or Docker
  }

  # Store the image in a registry, so that other machines do not rebuild it.
  artifact_repository = "ghcr.io/example/talos-frr-images"

  installer {
    repository = "ghcr.io/example/talos-frr-installer"
    platform   = "metal"
  }

  proxmox {
    storage = "resources"
    nodes   = ["pve01", "pve02", "pve03"]
  }
}
