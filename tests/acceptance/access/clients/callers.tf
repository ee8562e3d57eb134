variable "dashboard_password" {
  ephemeral = true
  default   = "a-password"
}

locals {
  first = { "1" = { host = local.hosts[0] } }
}

resource "etcd_step_ca" "main" {
  name        = "main"
  nodes       = local.first
  active_node = "1"
}

resource "etcd_step_ca" "next" {
  count       = local.stage == "rotated" ? 1 : 0
  name        = "next"
  instance    = "next"
  port        = 9001
  nodes       = local.first
  active_node = "1"
}

resource "etcd_cluster" "demo" {
  name                 = "demo"
  issuer               = concat(etcd_step_ca.next[*].issuer, [etcd_step_ca.main.issuer])[0]
  nodes                = { for index, host in local.hosts : index + 1 => { host = host } if index == 0 || local.stage == "whole" }
  admin_user           = "root"
  certificate_lifetime = "1h"
  # MODE
}

resource "etcd_rbac" "demo" {
  cluster = etcd_cluster.demo.cluster
  # MAPS
}

resource "etcd_cluster" "other" {
  name        = "other"
  issuer      = etcd_step_ca.main.issuer
  nodes       = local.first
  client_port = 2479
  peer_port   = 2480
  admin_user  = "root"
}

resource "etcd_client_certificate" "caller" {
  for_each         = toset(concat(["own", "nameless"], local.stage == "whole" ? ["neighbour", "revoked"] : []))
  name             = each.key
  cluster          = each.key == "neighbour" ? etcd_cluster.other.cluster : etcd_cluster.demo.cluster
  nodes            = local.first
  common_name      = each.key == "nameless" ? "" : "app"
  ca_file          = "/etc/callers/${each.key}-ca.crt"
  certificate_file = "/etc/callers/${each.key}.crt"
  key_file         = "/etc/callers/${each.key}.key"

  deletion_protection = false
}
