//! The helper, which does all work on a host: files, units, certificates and calls to etcd.
//!
//! It is one static binary. The provider starts it over SSH and talks gRPC to it on standard input
//! and output. Timers run it for renewals, backups and defragmentation, and an operator can run it
//! to inspect the host. It executes requests, reports facts, and never touches what the ledger does
//! not own.
//!
//! It must never decide what an apply does, use SSH or the plugin protocol, or send an unencrypted
//! private key anywhere.

// Its unit tests need Linux.
#![cfg(any(target_os = "linux", not(test)))]

mod backup;
mod cli;
mod client;
mod clock;
pub mod delta;
mod disk_space;
mod ensure;
mod etcd;
mod failure;
mod files;
mod imager;
mod install;
mod logs;
mod observe;
mod pki;
mod progress;
mod proxy;
mod remove;
mod report;
mod secret;
mod server;
mod state;
mod status;
mod system;
mod takeover;
#[cfg(test)]
mod test_host;
mod transit;

/// Messages and server of the helper's interface, generated from `proto/node.proto`.
#[expect(
    unused_qualifications,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "generated; the comments are in proto/"
)]
pub mod proto {
    pub use messages::*;
    include!("gen/node.rs");
}

pub use cli::{definition, main};
