//! The health of clusters and CAs, derived from the same facts as a plan.
//!
//! The `presentation` crate renders these types. Their serialized form is the output of `status
//! --json`, so field names are part of the public interface.

mod authority;
mod backups;
mod cluster;
mod dependent;
mod doctor;
#[cfg(test)]
mod fixture;
mod fleet;
mod talos;
mod timestamp;

pub use authority::{Authority, Standby};
pub use backups::{
    BackupListing, BackupRun, RecoveryWindow, StoredBackup, WINDOWS_PERIOD, windows_period,
};
pub use cluster::{Cluster, Expiry, Member, OtherVoters};
pub use dependent::{Backup, Check, ClientCertificate, Dependent, RecoveryPoint};
pub use doctor::{DoctorReport, SLOW_FSYNC_MS, advise, diagnose};
pub use fleet::Fleet;
pub use talos::TalosCluster;
pub use timestamp::Timestamp;

pub use crate::problem::{Action, Health, Problem, ProblemKind};
