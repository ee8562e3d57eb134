//! A client for the storage API of Proxmox VE: storage status and content, uploads, downloads by a
//! node, deletion, tasks and privileges.
//!
//! A [`Client`] retries reads, and always distinguishes "does not exist" (`None` or
//! [`Kind::NotFound`]) from "unknown" (any other [`Kind`]). Uploads are streamed in constant memory
//! and report any partial file that they leave ([`Error::left`]). [`distribute()`] transfers one
//! file to several storages concurrently.
//!
//! Out of scope: virtual machines, networks, users, and anything else that is not a file on a
//! storage.

#![allow(missing_docs, reason = "self-explanatory items need no doc comment")]

mod answer;
mod body;
mod call;
mod client;
mod cluster;
mod content;
mod delete;
mod distribute;
mod download;
mod encode;
mod error;
mod fingerprint;
mod leftover;
mod login;
mod name;
mod pace;
mod permission;
mod refusal;
mod settings;
mod source;
mod storage;
mod task;
mod trust;
mod upid;
mod upload;

pub use client::Client;
pub use content::Volume;
pub use distribute::{Distribution, Outcome, Placed, Target, Transfer, distribute};
pub use download::Download;
pub use error::{Error, Kind, Setting};
pub use fingerprint::{Fingerprint, ParseFingerprintError};
pub use leftover::Leftover;
pub use name::{ContentKind, NameError, check_file_name, normalise_file_name};
pub use pace::Pace;
pub use permission::{Action, Missing};
pub use secret::Secret;
pub use settings::{Credentials, Settings, Trust};
pub use source::Source;
pub use storage::StorageStatus;
pub use task::Finished;
pub use upid::Upid;
pub use upload::{Progress, Upload, Watch};
