# Save as main.tfquery.hcl and run: terraform query -generate-config-out=imported.tf
list "etcd_cluster" "found" {
  provider = etcd

  config {
    hosts = ["10.0.1.10"]
  }
}
