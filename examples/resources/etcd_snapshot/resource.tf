# Take one snapshot of each cluster, and a new one whenever triggers changes.
resource "etcd_snapshot" "all" {
  for_each = { k8s = etcd_cluster.k8s.cluster }

  cluster     = each.value
  triggers    = { reason = "before the namespace migration" }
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
