# The hosts encrypt backups with this key. Only the CI role can decrypt them.
resource "etcd_backup_key" "main" {
  alias      = "etcd-backup"
  encrypters = ["arn:aws:iam::111122223333:role/etcd-hosts"]
  decrypters = ["arn:aws:iam::111122223333:role/ci"]
}

resource "etcd_backup_schedule" "k8s" {
  name        = "k8s"
  cluster     = etcd_cluster.k8s.cluster
  kms_key_id  = etcd_backup_key.main.arn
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
