//! The Terragrunt examples as users run them, with real Terragrunt and OpenTofu, the real Proxmox
//! and Talos providers, and this provider.
//!
//! They need the lab's binaries, and run in `cargo lab test real`. The etcd tests boot hosts and
//! need root.

mod cluster_file;
mod controlplanes;
mod credentials;
mod delivery;
mod etcd;
mod extension;
mod layout;
mod shared_settings;
mod soak;
mod tree;
mod values;
