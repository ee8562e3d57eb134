//! The Terragrunt examples as users run them, with real Terragrunt and OpenTofu, the real Proxmox
//! and Talos providers, and this provider.
//!
//! They need the lab's binaries, and run in `cargo lab test real`. The tests that boot hosts or
//! Talos nodes need root.

mod cluster_file;
mod credentials;
mod delivery;
mod etcd;
mod extension;
mod layout;
mod login;
mod shared_settings;
mod soak;
mod talos;
mod tree;
mod values;
