//! SSH sessions and the one gRPC channel to the helper on each host.
//!
//! [`Pool::node`] connects, checks the host key, logs in, starts the helper (uploading it first if
//! it is missing) and returns a [`Node`] for calls to it. All resources share one connection per
//! host and login.
//!
//! This crate knows nothing about etcd, runs no remote shell code except the constant launch
//! script, and leaves it to the caller what to do about an unreachable host.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod carrier;
mod codec;
mod error;
mod first_use;
mod helper;
mod host_key;
mod known_hosts;
mod launch;
#[cfg(test)]
mod loopback;
mod node;
mod node_error;
mod pipe;
mod pool;
mod private_key;
mod profile;
#[cfg(test)]
mod properties;
mod proxy_command;
mod reachability;
mod refusal;
mod rejections;
mod relay;
mod report;
mod revoked_keys;
mod session;
mod text;

/// Messages and client of the helper's interface, generated from `proto/node.proto`.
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

pub use carrier::{Dial, Wire};
pub use error::{Error, HostKeyError};
pub use first_use::FirstUse;
pub use helper::{Architecture, Error as HelperError, Helper, HelperSource};
pub use host_key::{HostKey, ParseHostKeyError};
pub use known_hosts::{Place, ReadError};
pub use node::{Client, Node, Operator, failure, is_lost};
pub use node_error::{NodeError, NodeErrorKind};
pub use pipe::Ending;
pub use pool::Pool;
pub use profile::{Bastion, Identity, KnownHosts, Profile, SshTarget, Timing};
pub use proto::Failure;
pub use proxy_command::expand_tokens;
pub use reachability::Patience;
pub use refusal::Refusal;
pub use secret::{Secret, redact};
pub use text::{indented, lines, sanitize};
