# terraform apply -invoke=action.etcd_defragment.k8s
action "etcd_defragment" "k8s" {
  config {
    cluster = etcd_cluster.k8s
  }
}
