# terraform apply -invoke=action.etcd_restart.k8s
action "etcd_restart" "k8s" {
  config {
    cluster = etcd_cluster.k8s
  }
}
