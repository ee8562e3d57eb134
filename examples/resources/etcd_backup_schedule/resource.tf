# Back up to S3 every 30 minutes. The hosts can write backups but cannot read them.
# Without retention.node, a lifecycle rule on the bucket must delete old backups.
resource "etcd_backup_schedule" "k8s" {
  name        = "k8s"
  cluster     = etcd_cluster.k8s.cluster
  recipients  = [var.recipient]
  compression = "zstd"

  s3 {
    bucket = "acme-etcd"
    region = "eu-central-1"
  }
}

resource "etcd_cluster" "k8s" {
  name    = "k8s"
  version = "3.7.5"
  issuer  = etcd_step_ca.main.issuer

  nodes = {
    "1" = { host = "10.0.1.10" }
    "2" = { host = "10.0.1.11" }
    "3" = { host = "10.0.1.12" }
  }
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}

variable "recipient" {
  description = "The public key that `age-keygen -o identity.txt` prints."
  type        = string
}
