resource "etcd_rbac" "shared" {
  cluster = etcd_cluster.shared.cluster

  role "app" {
    permission {
      prefix = "/app/"
      access = "readwrite"
    }
    permission {
      key    = "/maintenance"
      access = "read"
    }
  }

  # Authenticates with the certificate below.
  user "app" {
    roles = ["app"]
  }

  # Authenticates with a password.
  user "dashboard" {
    roles            = ["app"]
    password         = var.dashboard_password
    password_version = "1"
  }
}

variable "dashboard_password" {
  type      = string
  ephemeral = true
}

resource "etcd_client_certificate" "app" {
  name        = "app"
  common_name = "app"
  cluster     = etcd_cluster.shared.cluster
  nodes       = { "1" = { host = "10.0.1.21" } }
}

resource "etcd_cluster" "shared" {
  name       = "shared"
  version    = "3.7.5"
  issuer     = etcd_step_ca.main.issuer
  admin_user = "root"

  nodes = {
    "1" = { host = "10.0.1.10" }
    "2" = { host = "10.0.1.11" }
    "3" = { host = "10.0.1.12" }
  }
}

resource "etcd_step_ca" "main" {
  name  = "main"
  nodes = { "1" = { host = "10.0.1.10" }, "2" = { host = "10.0.1.11" } }
}
