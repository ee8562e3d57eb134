//! A mock of the Proxmox VE storage API: several nodes, local and shared storages, TLS, tokens,
//! tickets, permissions and tasks.
//!
//! It is exact where clients tend to fail: the only accepted upload form, normalized file names,
//! tasks that fail after a successful response, silently replaced files, and reasons that appear
//! only in the status line. The behaviour follows pve-storage 9.1, pve-http-server 6.0 and
//! pve-manager 9.1; `real/` verifies it with a real provider.
//!
//! A [`Server`] runs in the test's process, and has methods for inspection and fault injection. It
//! implements only files on storages, firewalls, EVPN networks and the configurations of VMs.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod authentication;
mod certificate;
mod checksum;
mod cluster;
mod connection;
mod content;
mod download;
mod fault;
mod files;
mod firewall;
mod multipart;
mod name;
mod parameters;
mod privilege;
mod reply;
mod route;
mod sdn;
mod server;
mod spec;
mod task;
mod upid;
mod upload;
mod vm;

pub use cluster::LoggedCall;
pub use fault::{Effect, Fault, TaskEnd};
pub use files::Files;
pub use server::Server;
pub use spec::{Account, Grant, ROOT, ROOT_PASSWORD, ROOT_TOKEN, Spec, Storage, Token};
