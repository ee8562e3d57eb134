# One CA can serve all clusters. It can run on a dedicated host or share a host with a member.
resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}
