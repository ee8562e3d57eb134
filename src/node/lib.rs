//! What runs on a host: files, units, certificates, etcd's API.
//!
//! One static program. The provider starts it over SSH and speaks gRPC with it on standard input
//! and output; timers run it to renew certificates; a person can ask it for the host's state.
//! It does what it is told, refuses to touch what the ledger does not own, and answers with facts.
//!
//! It must never decide what to do next, use SSH or the plugin protocol, or send a private key
//! anywhere.

mod backup;
mod clock;
mod disk_space;
mod ensure;
mod etcd;
mod failure;
mod files;
mod imager;
mod install;
mod observe;
mod pki;
mod remove;
mod secret;
mod server;
mod state;
mod status;
mod system;
mod takeover;
#[cfg(test)]
mod test_host;

/// Messages and server of the helper's interface, generated from `proto/node.proto`.
#[expect(
    unused_qualifications,
    clippy::allow_attributes_without_reason,
    clippy::pedantic,
    reason = "generated; the comments are in proto/node.proto"
)]
pub mod proto {
    pub use messages::*;
    include!("gen/node.rs");
}

pub use backup::{rehearse, run as backup};
pub use etcd::defragment::run as defragment;
pub use files::record::VERSION_LINE;
pub use pki::ca::issue;
pub use pki::renew::run as renew;
pub use remove::leave;
pub use server::serve;
pub use status::status;
