//! Runs the real provider bpg/proxmox and a real CLI against the mock, to show that a client
//! written for Proxmox VE gets the same behaviour here.
//!
//! `PROXMOX_PROVIDER_PATH` names the provider binary, and `ETCD_LAB_TOFU` the CLI.

mod site;
mod soak;
