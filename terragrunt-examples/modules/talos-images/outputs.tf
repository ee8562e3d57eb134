output "image" {
  description = "The boot image, as input for the unit that distributes it."
  value       = talos_artifact.this.image
}

output "installer_image" {
  description = "Value for machine.install.image."
  value       = talos_artifact.this.installer_image
}

output "installer_image_digest" {
  description = "The installer image, pinned by digest."
  value       = talos_artifact.this.installer_image_digest
}

output "talos_image_file_name" {
  description = "Name of the boot image."
  value       = talos_artifact.this.talos_image_file_name
}

output "talos_image_id" {
  description = "Schematic ID or build ID."
  value       = talos_artifact.this.talos_image_id
}

output "sha256" {
  description = "Checksum of the boot image."
  value       = talos_artifact.this.sha256
}

output "talos_version" {
  description = "Talos version."
  value       = talos_artifact.this.talos_version
}

output "kubernetes_version" {
  description = "Kubernetes version, without the v prefix."
  value       = talos_artifact.this.kubernetes_version
}
