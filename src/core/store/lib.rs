//! Stores backups as `age` files in S3-compatible buckets and in directories.
//!
//! This crate must never call etcd or decide which backups are kept.

mod access;
mod backup;
mod backup_key;
mod bucket;
mod catalogue;
mod checked;
mod compression;
pub mod database;
mod delta;
mod directory;
mod download;
mod envelope;
mod error;
mod file_key;
mod http;
mod identity;
pub mod in_process;
mod kms;
mod passphrase;
mod proxy;
mod resolver;
mod salted;
mod sealed;
mod stall;
pub mod web;

pub use access::open_rules;
pub use backup::{Destinations, Written, back_up};
pub use bucket::{Bucket, Created, Deleted, find_default_credentials};
pub use catalogue::{MAX_MANIFEST_BYTES, newest_point};
pub use checked::{Checked, Content, WithChecksum};
pub use delta::NewDelta;
pub use directory::{Directory, File};
pub use download::{Download, Downloader, Link};
pub use envelope::{check_envelope, open_envelope};
pub use error::{Error, ErrorKind};
pub use file_key::FileKey;
pub use formats::{backup::Credentials, error::chain};
pub use identity::InvalidIdentity;
pub use kms::{Kms, KmsCiphertext, KmsClients, default_region};
pub use passphrase::{InvalidPassphrase, check_passphrase, passphrase_id, protect_key, unlock_key};
pub use proxy::check_proxy;
pub use salted::Salted;
pub use sealed::{
    ChunkReader, DecryptingReader, InvalidRecipient, Transient, check_identity, check_recipients,
    copy_in_chunks, seal,
};
