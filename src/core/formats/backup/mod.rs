//! Backup formats: jobs, file names, manifests and retention.

pub mod access;
mod ca_marker;
mod catalogue;
mod compression;
pub mod delta;
pub mod etcd_ansible;
mod files;
mod history;
mod job;
mod key;
mod listed;
mod manifest;
mod name;
mod newest;
mod record;
mod restoration;
mod retention;
mod secrets;
pub mod talos;
mod tiers;

pub use ca_marker::CaMarker;
pub use catalogue::{Catalogue, Choice, Search, skip_outside};
pub use compression::Compression;
pub use files::{DIRECTORIES, job_file, log_file, metrics_file, record_file, secrets_file};
pub use history::{Fence, Lineage};
pub use job::{
    Deltas, Encryption, FORMAT as JOB_FORMAT, Job, Kms, Member, ProtectedKey, Proxy, Retention, S3,
    Tls, source_owner,
};
pub use key::{BackupKey, ObservedKey};
pub use listed::Listed;
pub use manifest::{FORMAT as MANIFEST_FORMAT, Manifest, Sealed};
pub use name::{BackupName, CLAIMS, FINAL_NAME, SNAPSHOT_NAME, folder, secrets_path};
pub use newest::{BucketCopy, Decryption, NewestPoint};
pub use record::{FORMAT as RECORD_FORMAT, Record};
pub use restoration::{REVISION_BUMP, exceeds_quota, revision_flags};
pub use retention::{
    ClusterSchedule, RestoreTestResult, UNFINISHED, complete, expired, has_backup_before, retained,
    to_make_room,
};
pub use secrets::{Credentials, SecretInventory, SecretName, Secrets, UnverifiedSecrets};
pub use tiers::Tiers;

pub use crate::{
    etcd::identity::{ClusterIdentity, Relation},
    timestamp::rfc3339 as instant,
};
