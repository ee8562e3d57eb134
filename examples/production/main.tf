# The cluster of the guide "Go to production". Mount an SSD at /srv/etcd on each member's host first.

locals {
  nodes = { for key, host in var.hosts : key => { host = host, zone = lookup(var.zones, key, null) } }
}

# The standby, node 2, belongs in another zone than node 1. A plan warns if it is not.
resource "etcd_step_ca" "main" {
  name        = "main"
  nodes       = { for key in ["1", "2"] : key => local.nodes[key] }
  active_node = "1"

  read_only_user = var.read_only_user
}

resource "etcd_cluster" "k8s" {
  name                 = "k8s"
  version              = "3.7.5"
  issuer               = etcd_step_ca.main.issuer
  nodes                = local.nodes
  data_dir             = "/srv/etcd"
  quota_backend_bytes  = 4 * 1024 * 1024 * 1024
  defragmentation_hour = 3
  metrics_port         = 2381
  metrics_address      = "node"
  admin_user           = "root"

  read_only_user = var.read_only_user
}

resource "etcd_rbac" "k8s" {
  cluster = etcd_cluster.k8s.cluster

  role "app" {
    permission {
      prefix = "/app/"
      access = "readwrite"
    }
  }

  user "app" {
    roles = ["app"]
  }
}

resource "etcd_client_certificate" "app" {
  name        = "app"
  common_name = "app"
  cluster     = etcd_cluster.k8s.cluster
  nodes       = { for key, host in var.client_hosts : key => { host = host } }

  read_only_user = var.read_only_user
}

resource "etcd_backup_schedule" "k8s" {
  name            = "k8s"
  cluster         = etcd_cluster.k8s.cluster
  recipients      = [var.recipients.data, var.recipients.restore_test]
  compression     = "zstd"
  secrets_version = 1

  read_only_user = var.read_only_user

  s3 {
    bucket            = var.bucket.name
    region            = var.bucket.region
    endpoint          = var.bucket.endpoint
    ca_certificate    = var.bucket.ca_certificate
    access_key_id     = var.access_key_ids.write
    secret_access_key = var.secrets.write
  }

  retention {
    node              = "1"
    days              = 7
    daily             = 30
    access_key_id     = var.access_key_ids.delete
    secret_access_key = var.secrets.delete
  }

  rehearsal {
    node              = "1"
    identity          = var.secrets.identity
    access_key_id     = var.access_key_ids.read
    secret_access_key = var.secrets.read
  }

  ping {
    success_url = var.secrets.ping_url
  }
}

resource "etcd_backup_schedule" "ca" {
  name            = "ca"
  issuer          = etcd_step_ca.main.issuer
  recipients      = [var.recipients.ca]
  secrets_version = 1

  read_only_user = var.read_only_user

  s3 {
    bucket            = var.bucket.name
    region            = var.bucket.region
    endpoint          = var.bucket.endpoint
    ca_certificate    = var.bucket.ca_certificate
    access_key_id     = var.access_key_ids.ca
    secret_access_key = var.secrets.ca
  }
}

output "endpoints" {
  value = etcd_cluster.k8s.endpoints
}
