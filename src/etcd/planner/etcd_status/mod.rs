//! The health of clusters and CAs, derived from the same facts as a plan.
//!
//! The `presentation` crate renders these types. Their serialized form is the output of `status
//! --json`, so field names are part of the public interface.

mod authority;
mod backups;
mod cluster;
mod dependent;
mod diagnosis;
#[cfg(test)]
mod fixture;
mod fleet;
mod health;
mod problems;
mod timestamp;
pub mod units;

pub use authority::Authority;
pub use backups::{BackupListing, BackupRun, RecoveryWindow, StoredBackup};
pub use cluster::{Cluster, Expiry, Member};
pub use dependent::{Backup, Dependent, RecoveryPoint};
pub use diagnosis::{Action, Finding, SLOW_FSYNC_MS, diagnose};
pub use fleet::Fleet;
pub use health::{Cause, Health, Symptom};
pub use problems::NEARLY_FULL_PERCENT;
pub use timestamp::Timestamp;
