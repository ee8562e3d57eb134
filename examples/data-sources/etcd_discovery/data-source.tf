data "etcd_discovery" "all" {
  hosts = ["10.0.1.10", "10.0.1.11", "10.0.1.12"]
}

output "found" {
  value = [for found in data.etcd_discovery.all.resources : "${found.type} ${found.name}"]
}
