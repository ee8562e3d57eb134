# terraform apply -invoke=action.etcd_compact.k8s
action "etcd_compact" "k8s" {
  config {
    cluster = etcd_cluster.k8s
  }
}
