# terraform apply -invoke=action.etcd_snapshot.k8s
action "etcd_snapshot" "k8s" {
  config {
    cluster    = etcd_cluster.k8s
    recipients = [var.recipient]

    s3 {
      bucket = "acme-etcd"
      region = "eu-central-1"
    }
  }
}

# Also take a snapshot whenever the Kubernetes version changes.
resource "terraform_data" "kubernetes_version" {
  input = "1.34.3"

  lifecycle {
    action_trigger {
      events  = [before_update]
      actions = [action.etcd_snapshot.k8s]
    }
  }
}

variable "recipient" {
  description = "The public key that `age-keygen -o identity.txt` prints."
  type        = string
}
