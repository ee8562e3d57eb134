data "etcd_status" "all" {
  hosts = ["10.0.1.10", "10.0.1.11", "10.0.1.12"]
}

check "etcd" {
  assert {
    condition     = data.etcd_status.all.health == "ready"
    error_message = join("\n", data.etcd_status.all.problems)
  }
}
