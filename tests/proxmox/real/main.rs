//! The real provider bpg/proxmox 0.80 and a real CLI against the server: what was written for
//! Proxmox VE itself works here, and meets here what it meets there.
//!
//! `PROXMOX_PROVIDER_PATH` names the provider's program, and `ETCD_LAB_TOFU` the CLI.

mod site;
mod soak;
