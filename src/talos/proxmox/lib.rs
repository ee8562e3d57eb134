//! A client for the storage API of Proxmox VE: storage status and content, uploads, downloads by a
//! node, deletion, tasks and privileges.
//!
//! A [`Client`] retries reads, and always distinguishes "does not exist" (`None` or
//! [`ErrorKind::NotFound`]) from "unknown" (any other [`ErrorKind`]). Uploads are streamed in
//! constant memory and report any partial file that they leave ([`Error::left`]). [`distribute()`]
//! transfers one file to several storages concurrently.
//!
//! Out of scope: virtual machines, networks, users, and anything else that is not a file on a
//! storage.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod api;
mod connection;
mod encode;
mod error;
#[cfg(test)]
mod properties;
mod storage;
mod task;
mod transfer;

pub use api::client::Client;
pub use api::pace::Pace;
pub use connection::fingerprint::{Fingerprint, ParseFingerprintError};
pub use connection::settings::{Credentials, Settings, Trust};
pub use error::{Error, ErrorKind, Setting};
pub use secret::Secret;
pub use storage::content::Volume;
pub use storage::name::{ContentKind, NameError, check_file_name, normalise_file_name};
pub use storage::permission::{Action, Missing};
pub use storage::status::StorageStatus;
pub use task::follow::Finished;
pub use task::upid::Upid;
pub use transfer::distribute::{Distribution, NodeStorage, Outcome, Placed, Transfer, distribute};
pub use transfer::download::Download;
pub use transfer::leftover::Leftover;
pub use transfer::source::Source;
pub use transfer::upload::{Progress, Upload, Watch};
