mock_provider "etcd" {
  mock_resource "etcd_client_certificate" {
    defaults = {
      apiserver_flags = ["--etcd-certfile=/etc/etcd-client/ssl/etcd-k8s-client.crt"]
    }
  }
  mock_resource "etcd_cluster" {
    defaults = {
      status           = "ready"
      endpoints_joined = "https://10.0.1.10:2379,https://10.0.1.11:2379"
      client_certificate = {
        ca_file          = "/etc/etcd/ssl/main-root_ca.crt"
        certificate_file = "/etc/etcd/ssl/etcd-k8s-1-client.crt"
        key_file         = "/etc/etcd/ssl/etcd-k8s-1-client.key"
      }
    }
  }
}

variables {
  defaults = {
    nodes = { "1" = { host = "10.0.1.10" } }
  }
  issuer = {
    directory        = "/etc/step-ca"
    name             = "main"
    nodes            = []
    port             = 9000
    provisioner      = "etcd-provisioner"
    root_fingerprint = "0000000000000000000000000000000000000000000000000000000000000000"
    urls             = ["https://10.0.1.10:9000"]
  }
}

run "a_cluster_overrides_the_defaults_and_chooses_its_wave" {
  variables {
    clusters = {
      canary = {}
      main   = { wave = 3, nodes = { "1" = { host = "10.0.1.11" } } }
    }
  }
  assert {
    condition     = keys(module.wave_1.clusters) == ["canary"] && keys(module.wave_3.clusters) == ["main"]
    error_message = "Each cluster belongs to exactly one wave."
  }
  assert {
    condition     = local.waves[1].canary.nodes["1"].host == "10.0.1.10" && local.waves[3].main.nodes["1"].host == "10.0.1.11"
    error_message = jsonencode(local.waves)
  }
}

run "rejects_an_unknown_setting" {
  command = plan
  variables {
    clusters = { main = { quota = 1 } }
  }
  expect_failures = [var.clusters]
}

run "rejects_a_fourth_wave" {
  command = plan
  variables {
    clusters = { main = { wave = 4 } }
  }
  expect_failures = [var.clusters]
}

run "rejects_secrets_of_an_unknown_cluster" {
  command = plan
  variables {
    clusters       = { main = {} }
    rbac_passwords = { other = { dashboard = "secret" } }
  }
  expect_failures = [var.rbac_passwords]
}

run "a_cluster_may_have_its_own_issuer" {
  command = plan
  variables {
    issuer_password  = "shared"
    issuer_passwords = { external = "own" }
    clusters = {
      shared = {}
      unset  = { issuer = null }
      own = {
        wave = 2
        issuer = {
          directory        = "/etc/step-ca"
          name             = "own"
          nodes            = []
          port             = 9000
          provisioner      = "etcd-provisioner"
          root_fingerprint = "1111111111111111111111111111111111111111111111111111111111111111"
          urls             = ["https://10.0.1.11:9000"]
        }
      }
      external = {
        issuer = {
          directory        = "/etc/step-ca"
          name             = "external"
          nodes            = []
          port             = 9000
          provisioner      = "etcd-provisioner"
          root_fingerprint = "2222222222222222222222222222222222222222222222222222222222222222"
          urls             = ["https://10.0.1.12:9000"]
        }
      }
    }
  }
  assert {
    condition     = { for name, issuer in local.issuers : name => issuer.name } == { shared = "main", unset = "main", own = "own", external = "external" }
    error_message = jsonencode(local.issuers)
  }
  assert {
    condition     = keys(module.wave_2.clusters) == ["own"]
    error_message = "A cluster with its own issuer keeps its wave."
  }
  assert {
    condition     = local.issuer_passwords.shared == "shared" && local.issuer_passwords.own == null && local.issuer_passwords.external == "own"
    error_message = "A CA must get only its own password."
  }
}

run "rejects_the_issuer_password_of_an_unknown_cluster" {
  command = plan
  variables {
    clusters         = { main = {} }
    issuer_passwords = { other = "secret" }
  }
  expect_failures = [var.issuer_passwords]
}
