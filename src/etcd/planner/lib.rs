//! Turns desired and observed state into a plan.
//!
//! The planner is pure: the same input gives the same plan on any machine at any time. It receives
//! everything that it knows as facts, and returns steps as data that can be printed, compared and
//! checked. It must never do I/O, read a clock, use randomness, log, or be async.

#![expect(missing_docs, reason = "some names need no explanation")]

pub mod backup;
pub mod config;
pub mod consent;
pub mod etcd_backup_schedule;
pub mod etcd_client_certificate;
pub mod etcd_cluster;
pub mod etcd_discovery;
pub mod etcd_rbac;
pub mod etcd_signed_certificate;
pub mod etcd_status;
pub mod etcd_step_ca;
pub mod etcdctl;
#[cfg(test)]
mod fixture;
pub mod host;
pub mod lifecycle;
pub mod observation;
pub mod options;
pub mod pki;
pub mod problem;
#[cfg(test)]
mod properties;
pub mod release;
pub mod undo;
pub mod units;
pub mod usage;
pub mod zones;

pub use formats::{
    digest,
    etcd::{key, quorum},
    name,
    pki::{pin, revocation},
    system_user, text, timestamp,
};
