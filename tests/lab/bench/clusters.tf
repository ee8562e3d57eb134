# What `cargo lab bench` measures: a CA and a cluster, with backups or without, and more clusters on the same hosts.

terraform {
  required_providers {
    etcd = {
      source = "etcd-fleet/etcd"
    }
  }
}

variable "hosts" {
  type = list(string)
}

variable "private_key_file" {
  type = string
}

variable "known_hosts_file" {
  type = string
}

variable "download_mirror" {
  type = string
}

variable "desired" {
  type = object({
    more_clusters  = optional(number, 0)
    members        = optional(number, 3)
    spread_over    = optional(number, 3)
    version        = optional(string)
    snapshot_count = optional(number)
    http_gateway   = optional(bool)
    renew_trigger  = optional(string)
    ca_nodes       = optional(list(string), ["1"])
    active_node    = optional(string, "1")
    ca_recipient   = optional(string)
    next_ca        = optional(bool, false)
    rotates        = optional(bool, false)
    delta_interval = optional(string)
    users          = optional(number)

    quota_backend_bytes  = optional(number, 4294967296)
    dependents_recipient = optional(string)
  })
  default = {}
}

variable "bucket" {
  type = object({
    name              = string
    endpoint          = string
    access_key_id     = string
    secret_access_key = string
    identity          = string
    recipient         = string
  })
  default = null
}

variable "compression" {
  description = "The baselines do not compress, so the benchmarks do so only where they say it."
  type        = string
  default     = "none"
}

variable "restore" {
  description = "Any text: the first cluster gets the data of its latest backup."
  type        = string
  default     = null
}

variable "read_only_user" {
  type    = string
  default = null
}

variable "read_only" {
  type    = bool
  default = false
}

provider "etcd" {
  read_only = var.read_only

  ssh {
    user             = var.read_only ? var.read_only_user : "root"
    private_key_file = var.private_key_file
    known_hosts_file = var.known_hosts_file
  }
  download {
    mirror = var.download_mirror
  }
}

locals {
  nodes = { for i, host in var.hosts : tostring(i + 1) => { host = host } if i < var.desired.members }
}

resource "etcd_step_ca" "main" {
  name           = "main"
  read_only_user = var.read_only_user
  nodes          = { for key in var.desired.ca_nodes : key => { host = var.hosts[key - 1] } }
  active_node    = var.desired.active_node
}

resource "etcd_step_ca" "next" {
  count = var.desired.next_ca ? 1 : 0
  name  = "next"
  nodes = { "2" = { host = var.hosts[1] } }
}

resource "etcd_cluster" "first" {
  name                = "first"
  read_only_user      = var.read_only_user
  issuer              = var.desired.rotates ? etcd_step_ca.next[0].issuer : etcd_step_ca.main.issuer
  nodes               = local.nodes
  quota_backend_bytes = var.desired.quota_backend_bytes
  version             = var.desired.version
  snapshot_count      = var.desired.snapshot_count
  http_gateway        = var.desired.http_gateway
  renew_trigger       = var.desired.renew_trigger
  admin_user          = var.desired.users == null ? null : "root"

  dynamic "restore" {
    for_each = var.restore[*]
    content {
      from     = "latest"
      trigger  = restore.value
      identity = var.bucket.identity

      s3 {
        bucket            = var.bucket.name
        endpoint          = var.bucket.endpoint
        access_key_id     = var.bucket.access_key_id
        secret_access_key = var.bucket.secret_access_key
      }
    }
  }

  lifecycle {
    postcondition {
      # With dependents, the benchmark has a dead host.
      condition     = self.status == "ready" || var.desired.dependents_recipient != null
      error_message = "etcd cluster ${self.name}: ${self.status}"
    }
  }
}

resource "etcd_rbac" "first" {
  count   = var.desired.users == null ? 0 : 1
  cluster = etcd_cluster.first.cluster
  roles   = { for i in range(var.desired.users) : "team-${i}" => [{ prefix = "/team-${i}/", access = "readwrite" }] }
  users   = { for i in range(var.desired.users) : "team-${i}" => ["team-${i}"] }
}

resource "etcd_cluster" "more" {
  count               = var.desired.more_clusters
  name                = "more-${count.index}"
  read_only_user      = var.read_only_user
  issuer              = etcd_step_ca.main.issuer
  nodes               = { for i in range(3) : tostring(i + 1) => { host = var.hosts[(3 * count.index + i) % var.desired.spread_over] } }
  client_port         = 2479 + 2 * count.index
  peer_port           = 2480 + 2 * count.index
  deletion_protection = false

  lifecycle {
    postcondition {
      condition     = self.status == "ready"
      error_message = "etcd cluster more-${count.index} is not ready."
    }
  }
}

resource "etcd_backup_schedule" "first" {
  count           = var.bucket == null || var.restore != null ? 0 : 1
  name            = "first"
  cluster         = etcd_cluster.first.cluster
  schedule        = "daily"
  recipients      = [var.bucket.recipient]
  compression     = var.compression
  secrets_version = 1

  deletion_protection = false

  dynamic "point_in_time_recovery" {
    for_each = var.desired.delta_interval[*]
    content {
      interval = point_in_time_recovery.value
    }
  }

  s3 {
    bucket            = var.bucket.name
    endpoint          = var.bucket.endpoint
    access_key_id     = var.bucket.access_key_id
    secret_access_key = var.bucket.secret_access_key
  }
}

resource "etcd_backup_schedule" "ca" {
  count      = var.desired.ca_recipient == null ? 0 : 1
  name       = "ca"
  issuer     = etcd_step_ca.main.issuer
  recipients = [var.desired.ca_recipient]
  directory  = "/srv/backups"
}

resource "etcd_backup_schedule" "local" {
  count      = var.desired.dependents_recipient == null ? 0 : 1
  name       = "local"
  cluster    = etcd_cluster.first.cluster
  schedule   = "yearly"
  recipients = [var.desired.dependents_recipient]
  directory  = "/srv/backups"
}

resource "etcd_client_certificate" "app" {
  count              = var.desired.dependents_recipient == null ? 0 : 1
  name               = "app"
  cluster            = etcd_cluster.first.cluster
  forget_unreachable = true
}

# A read-only plan that observes nothing would change this, and so cannot count as fast.
output "statuses" {
  value = var.read_only_user == null ? null : concat([etcd_step_ca.main.status, etcd_cluster.first.status], etcd_cluster.more[*].status)
}
