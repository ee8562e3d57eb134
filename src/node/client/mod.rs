//! The client of etcd's API. Every request of the provider, the CLI and the timers goes through a
//! [`Connection`].

mod auth_status;
mod connection;
mod endpoint;
mod error;
pub(crate) mod peer_url;
mod tls;
mod token;
mod transport;
mod verifier;
mod version;

pub(crate) use connection::{Connection, PROBE_KEY, connect};
pub(crate) use endpoint::{request_timeout, with_current_endpoint};
pub(crate) use error::{error_text, failed as etcd_failed, is_denied, is_lease_taken, tls_fault};
pub(crate) use tls::{authenticates_as_root, common_name};
pub(crate) use token::has_token_key;
pub(crate) use transport::{get, presents_own_name};
