# S3-compatible storage with an access key, retention and monitoring

variable "backup" {
  type = object({
    secret_access_key = string
    success_url       = string
  })
  ephemeral = true
}

resource "etcd_backup_schedule" "events" {
  name            = "events"
  cluster         = etcd_cluster.events.cluster
  schedule        = "6h"
  recipients      = [var.recipient]
  compression     = "zstd"
  secrets_version = 1

  s3 {
    bucket            = "etcd"
    endpoint          = "https://minio.example:9000"
    access_key_id     = "etcd-writer"
    secret_access_key = var.backup.secret_access_key
  }

  retention {
    node    = "1"
    days    = 2
    daily   = 14
    weekly  = 8
    monthly = 12
  }

  ping {
    success_url = var.backup.success_url
  }
}

resource "etcd_cluster" "events" {
  name    = "events"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer
  nodes   = { "1" = { host = "10.0.1.10" } }
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}

variable "recipient" {
  description = "The public key that `age-keygen -o identity.txt` prints."
  type        = string
}
