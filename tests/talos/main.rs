//! Acceptance tests of the Talos resources, with real CLIs, the real Image Factory and registry,
//! and a server that implements the storage API of Proxmox VE. They need the lab's binaries; run
//! them with `cargo lab test real`.

mod configurations;
mod imports;
mod lifecycle;
mod local_file;
mod scene;
mod secrets;
mod soak;
mod upload;
mod workshop;
