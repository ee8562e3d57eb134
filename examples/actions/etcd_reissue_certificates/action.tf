# terraform apply -invoke=action.etcd_reissue_certificates.k8s
action "etcd_reissue_certificates" "k8s" {
  config {
    cluster = etcd_cluster.k8s
  }
}
