# Increase content_version whenever the secrets change.
resource "etcd_secrets_backup" "luna" {
  name       = "luna"
  recipients = [var.secrets_recipient]

  content         = var.secrets
  content_version = "1"

  s3 {
    bucket = "acme-etcd"
    region = "eu-central-1"
  }
}

variable "secrets" {
  description = "The file that `talosctl gen secrets` has written."
  type        = string
  ephemeral   = true
}

variable "secrets_recipient" {
  description = "The public key that `age-keygen -o secrets-identity.txt` prints."
  type        = string
}
