resource "etcd_step_ca" "this" {
  for_each    = { main = 0, next = 1 }
  name        = each.key
  nodes       = { "1" = { host = local.hosts[each.value] } }
  active_node = "1"
}

resource "etcd_cluster" "demo" {
  name            = "demo"
  issuer          = etcd_step_ca.this[try(local.settings.ca, "main")].issuer
  trusted_roots   = [for ca in etcd_step_ca.this : ca.root_certificate]
  nodes           = { for key in try(local.settings.members, [1, 2, 3]) : key => { host = local.hosts[key - 1] } }
  version         = try(local.settings.version, "3.5.37")
  restart_trigger = try(local.settings.restart, null)
  http_gateway    = true
}

resource "etcd_client_certificate" "patroni" {
  name    = "patroni"
  cluster = etcd_cluster.demo.cluster
  user    = "postgres"
  nodes   = { for key in [1, 2] : key => { host = local.hosts[key - 1] } }
}
