# The settings of the files in common that no module checks.
locals {
  login     = ["agent", "certificate", "certificate_file", "known_hosts", "known_hosts_file", "port", "private_key_file", "user"]
  jump_host = concat(["host", "host_key"], local.login)

  files = {
    install-schematic = [
      "artifact_repository", "build_extension", "build_host", "container_engine", "extension_repository", "extension_version",
      "factory_url", "has_frr", "install_custom_extensions", "install_kernel_args", "install_system_extension_images",
      "install_system_extensions", "install_system_extensions_version", "installer_repository", "installer_tag", "iso_name", "mode",
      "registry_ca_file", "versions",
    ]
    ipv6-prefixes = ["prefixes"]
    modules       = ["ref", "repository"]
    proxmox = [
      "admin_networks", "bgp_gateway", "bgp_networks", "ca_file", "endpoint", "evpn_controller", "fingerprint", "firewall_enabled",
      "image_storage", "insecure", "management_networks", "node_networks", "nodes",
    ]
    ssh      = sort(concat(local.login, ["bastion", "config_file", "connect_timeout", "jump_host", "proxy_command", "trust_on_first_use"]))
    state    = ["bucket", "directory", "encrypt", "endpoint", "region"]
    versions = ["cilium_version", "kubernetes_version", "talos_architecture", "talos_platform", "talos_version"]
  }
}
