//! Runs the real provider bpg/proxmox and a real CLI against the mock, to show that a client
//! written for Proxmox VE gets the same behaviour here.

mod site;
mod soak;
