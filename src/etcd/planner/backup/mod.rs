//! The backup formats, and the blocks that say where backups are stored and how they are encrypted.

#![allow(clippy::doc_markdown, reason = "doc comments are the descriptions in the schema")]

mod access_key;
mod keys;
mod kms_key;
mod near_miss;
mod restore;
mod s3;
mod storage;
mod talos_source;

pub use access_key::{AccessKey, KmsDecryptKey, KmsEncryptKey, describe_kms_credentials};
pub use formats::backup::*;
pub use keys::{Keys, Passphrase};
pub use kms_key::BackupKeyConfig;
pub use near_miss::near_misses;
pub use restore::{CaRestore, RESTORE, RestoreConfig, RestoreSource};
pub use s3::{S3Download, S3KeylessUpload, S3Place, S3Upload, ServerSideEncryption};
pub use storage::{Destination, FinalSnapshot, LocalDirectory, Storage};
pub use talos_source::TalosConfig;
