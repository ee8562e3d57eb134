# Uses the real provider, which needs no network access.

variables {
  previous_outputs     = {}
  cluster_id           = 101
  cluster_name         = "sol"
  controlplanes        = 1
  workers              = 1
  proxmox_nodes        = ["pve01"]
  network              = { public_mtu = 1500, mesh_mtu = 8930, use_sdn = true }
  gua_prefix           = "2001:db8:101::/64"
  installer_image      = "registry.example.org/infra/talos-frr-installer:v1.11.5"
  talos_version        = "v1.11.5"
  kubernetes_version   = "v1.31.4"
  shared_talos_version = "v1.11.5"
}

run "the_installer_and_the_addresses_are_those_of_the_plan" {
  assert {
    condition     = yamldecode(output.machine_configurations["solcp01"]).machine.install.image == "registry.example.org/infra/talos-frr-installer:v1.11.5"
    error_message = "the configuration must use installer_image"
  }
  assert {
    condition     = yamldecode(output.machine_configurations["solcp01"]).machine.network.hostname == "solcp01"
    error_message = "before Talos 1.12, the hostname is in the machine section"
  }
  assert {
    condition = yamldecode(output.machine_configurations["solcp01"]).machine.network.interfaces[0].addresses == [
      "fd00:101::11/64", "10.0.101.11/24", "2001:db8:101::11/64",
    ]
    error_message = "addresses of solcp01"
  }
  assert {
    condition     = yamldecode(output.machine_configurations["solcp01"]).machine.network.interfaces[0].vip.ip == "fd00:101::10"
    error_message = "control plane nodes must have the VIP"
  }
  assert {
    condition     = !can(yamldecode(output.machine_configurations["solwk01"]).machine.network.interfaces[0].vip)
    error_message = "workers must not have the VIP"
  }
  assert {
    condition     = yamldecode(output.machine_configurations["solwk01"]).machine.kubelet.image == "ghcr.io/siderolabs/kubelet:v1.31.4"
    error_message = "the Kubernetes version must be normalized"
  }
  assert {
    condition     = length(regexall("kind: ExtensionServiceConfig", output.machine_configurations["solcp01"])) == 0
    error_message = "FRR must be disabled by default"
  }
  assert {
    condition = [for route in yamldecode(output.machine_configurations["solwk01"]).machine.network.interfaces[0].routes : "${route.network} ${route.gateway} ${try(route.metric, 0)}"] == [
      "::/0 fd00:101::1 0", "0.0.0.0/0 10.0.101.1 0",
    ]
    error_message = "without BGP, the default routes must use the gateways of the public network"
  }
}

run "the_upgrade_goes_node_by_node_and_kubernetes_comes_last" {
  command = plan
  variables {
    controlplanes = 3
  }
  assert {
    condition = output.upgrade_commands == [
      "talosctl upgrade --nodes fd00:101::11 --image registry.example.org/infra/talos-frr-installer:v1.11.5",
      "talosctl upgrade --nodes fd00:101::12 --image registry.example.org/infra/talos-frr-installer:v1.11.5",
      "talosctl upgrade --nodes fd00:101::13 --image registry.example.org/infra/talos-frr-installer:v1.11.5",
      "talosctl upgrade --nodes fd00:101::21 --image registry.example.org/infra/talos-frr-installer:v1.11.5",
      "talosctl upgrade-k8s --nodes fd00:101::11 --to 1.31.4",
    ]
    error_message = join("\n", output.upgrade_commands)
  }
}

# If the plan regenerated the secrets, they would be unknown, and an unknown condition fails.
run "an_older_version_keeps_the_secrets" {
  command = plan
  variables {
    installer_image    = "example.org/installer:v1.10.8"
    talos_version      = "v1.10.8"
    artifact_overrides = { installer_image = "example.org/installer:v1.10.8", talos_version = "v1.10.8", kubernetes_version = "1.31.4" }
  }
  assert {
    condition     = length(talos_machine_secrets.this.client_configuration.ca_certificate) > 0
    error_message = "pinning an older version must not regenerate the secrets"
  }
}

run "outputs_without_the_configurations_are_not_taken_for_a_new_cluster" {
  command = plan
  variables {
    previous_outputs = { talosconfig = { value = "context: sol" } }
  }
  expect_failures = [var.previous_outputs]
}

run "frr_speaks_for_the_loopback" {
  variables {
    previous_outputs = { machine_configurations = { value = { solcp00 = <<-EOF
      machine: {network: {interfaces: [{routes: [{metric: 3355443200}]}]}}
      cluster: {etcd: {advertisedSubnets: ["fd00:255:101::/64"]}}
    EOF
    } } }
  }
  assert {
    condition     = strcontains(output.machine_configurations["solwk01"], "router bgp 4210101021") && strcontains(output.machine_configurations["solwk01"], "network fd00:255:101::21/128")
    error_message = "ASN and loopback of solwk01"
  }
  expect_failures = [check.peering]
}

# The extension is the second document of the configuration.
run "frr_is_told_to_learn_the_way_out_and_nothing_else" {
  command = plan
  variables {
    previous_outputs = { machine_configurations = { value = { solcp00 = <<-EOF
      machine: {network: {interfaces: [{routes: [{metric: 3355443200}]}]}}
      cluster: {etcd: {advertisedSubnets: ["fd00:255:101::/64"]}}
    EOF
    } } }
  }
  assert {
    condition = [for file in yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[1]).configFiles : file.mountPath] == [
      "/usr/local/etc/frr/frr.conf",
    ]
    error_message = "the file that the extension reads"
  }
  # Unnumbered BGP: the neighbor is the peer on the interface, which is the anycast gateway.
  assert {
    condition = alltrue([
      for line in [
        " neighbor enp6s19 interface remote-as external",
        " neighbor enp6s19 capability extended-nexthop",
        " neighbor enp6s19 description anycast gateway fe80::255:ffff",
        " no bgp default ipv4-unicast",
        " bgp router-id 10.0.101.21",
      ] : contains(split("\n", yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[1]).configFiles[0].content), line)
    ])
    error_message = "the only neighbor must be the peer on the mesh interface"
  }
  assert {
    condition = alltrue([
      for line in [
        "ipv6 prefix-list default6 seq 5 permit ::/0",
        "ip prefix-list default4 seq 5 permit 0.0.0.0/0",
        "route-map defaults permit 10",
        " match ipv6 address prefix-list default6",
        "route-map defaults permit 20",
        " match ip address prefix-list default4",
      ] : contains(split("\n", yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[1]).configFiles[0].content), line)
    ])
    error_message = "both default routes are learned"
  }
  # In both address families, only default routes are accepted. Only the IPv6 loopback is advertised.
  assert {
    condition     = length(regexall("neighbor enp6s19 route-map defaults in\n", yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[1]).configFiles[0].content)) == 2
    error_message = "only default routes must be accepted"
  }
  assert {
    condition = alltrue([
      for line in [
        "ip prefix-list loopbacks4 seq 5 deny any",
        "  neighbor enp6s19 prefix-list loopbacks4 out",
        "ipv6 prefix-list loopbacks6 seq 5 permit fd00:255:101::21/128",
        "  neighbor enp6s19 route-map own out",
      ] : contains(split("\n", yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[1]).configFiles[0].content), line)
    ])
    error_message = "only the loopback must be advertised"
  }
  # Learned routes take precedence over the static routes, whose distance (the high byte of the metric) is 200.
  assert {
    condition = [for route in yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[0]).machine.network.interfaces[0].routes : "${route.network} ${route.gateway} ${route.metric}"] == [
      "::/0 fd00:101::1 3355443200", "0.0.0.0/0 10.0.101.1 3355443200",
    ]
    error_message = "the gateways of the public network must be the fallback routes"
  }
  # Nodes are addressed by the loopback that BGP advertises.
  assert {
    condition     = yamldecode(split("\n---\n", output.machine_configurations["solcp01"])[0]).cluster.etcd.advertisedSubnets == ["fd00:255:101::/64"]
    error_message = "etcd must advertise the loopback address"
  }
  assert {
    condition     = yamldecode(split("\n---\n", output.machine_configurations["solwk01"])[0]).machine.kubelet.nodeIP.validSubnets == ["fd00:255:101::/64"]
    error_message = "the kubelet must use the loopback address"
  }
  expect_failures = [check.peering]
}

run "another_version_of_the_shared_installer_is_refused" {
  command = plan
  variables {
    installer_talos_version = "v1.12.0"
  }
  expect_failures = [talos_machine_secrets.this]
}

run "an_ipv4_only_cluster_has_no_ipv6_address" {
  variables {
    network    = { public_mtu = 1500, use_sdn = false, ipv6 = false }
    gua_prefix = null
  }
  assert {
    condition     = alltrue([for text in concat(values(output.machine_configurations), [output.talosconfig], output.upgrade_commands) : !strcontains(text, "::")])
    error_message = "an IPv6 address is left"
  }
  assert {
    condition     = output.endpoint == "https://10.0.101.10:6443" && yamldecode(output.machine_configurations["solcp01"]).machine.network.interfaces[0].vip.ip == "10.0.101.10"
    error_message = "the Kubernetes API must be at the IPv4 VIP"
  }
  assert {
    condition     = output.nodes["solwk01"].address == "10.0.101.21"
    error_message = "nodes must be reached over IPv4"
  }
}

run "bgp_without_ipv6_is_refused" {
  command = plan
  variables {
    network    = { public_mtu = 1500, mesh_mtu = 8930, use_sdn = true, ipv6 = false }
    gua_prefix = null
    bgp        = true
  }
  expect_failures = [data.talos_machine_configuration.unpatched]
}
