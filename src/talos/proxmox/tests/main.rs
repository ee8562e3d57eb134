//! The client against a server with the API of Proxmox VE, faults included.

mod distribution;
mod downloads;
mod interruptions;
mod login;
mod memory;
mod permissions;
mod reading;
mod support;
mod tasks;
mod trust;
mod uploads;
