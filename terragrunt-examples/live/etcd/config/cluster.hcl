# Configuration data of Patroni and in-house services.
locals {
  etcd_version  = "3.7.5"
  client_port   = 2579
  peer_port     = 2580
  extra_options = { max-request-bytes = "3145728" }

  backup = { retention = { monthly = 36 } }

  # Patroni uses the HTTP gateway, which cannot pass on the identity of a certificate. It therefore gets a certificate without
  # a common name, and logs in with a password.
  http_gateway = true
  # client_certificates = {
  #   patroni = { nodes = { "1" = { host = "10.0.1.31" } }, common_name = "", user = "postgres" }
  # }

  rbac = {
    role = {
      patroni  = { permission = [{ prefix = "/service/", access = "readwrite" }] }
      services = { permission = [{ prefix = "/config/", access = "read" }] }
    }
    user = {
      services = { roles = ["services"] }
      # patroni = { roles = ["patroni"], password_version = "1" }
    }
  }
}
