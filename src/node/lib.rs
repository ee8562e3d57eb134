//! What runs on a host: files, units, certificates, etcd's API.
//!
//! One static program. The provider starts it over SSH and speaks gRPC with it on standard input
//! and output; timers run it to renew certificates; a person can ask it for the host's state.
//! It does what it is told, refuses to touch what the ledger does not own, and answers with facts.
//!
//! It must never decide what to do next, use SSH or the plugin protocol, or send a private key
//! anywhere.

mod account;
mod atomic;
mod backup;
mod bounded;
mod busy;
mod ca;
mod certificate;
mod clock;
mod defragment;
mod departure;
mod digest;
mod ensure;
mod failure;
mod ids;
mod imager;
mod install;
mod journal;
mod ledger;
mod lock;
mod log;
mod maintenance;
mod membership;
mod name_service;
mod observe;
mod other_jobs;
mod port;
mod program;
mod record;
mod recorded;
mod remove;
mod renew;
mod restore;
mod root;
mod secret;
mod serve;
mod service;
mod space;
mod status;
mod stdio;
mod takeover;
#[cfg(test)]
mod test_host;
mod tree;
mod unit;
mod v2;
mod x509;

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
pub use ca::issue;
pub use defragment::run as defragment;
pub use record::VERSION_LINE;
pub use remove::leave;
pub use renew::run as renew;
pub use serve::serve;
pub use status::status;
