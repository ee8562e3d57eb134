//! `undo`: which earlier keys are written back into a running cluster (ADR 50).
//!
//! A restore stops the cluster, and discards every later write of every client. `undo` only puts
//! keys below one prefix, and each only if it is still as it was shown. For example, `/routes/` had
//! four keys at the target revision:
//!
//! | Key | Then | Now | Result |
//! |---|---|---|---|
//! | `/routes/1` | `a` | absent | recreated, unless a client creates it first |
//! | `/routes/2` | `b` | `x` | kept; with `--overwrite`, replaced unless it changes again |
//! | `/routes/3` | `c` | `c` | unchanged, so a second run has nothing left to write |
//! | `/routes/lock` | with a lease | absent | skipped, because its holder may have exited |
//!
//! Keys that were created later stay. A run is not atomic, because one transaction holds few keys.

mod batches;
mod deletions;
mod destination;
mod difference;
mod history;
mod managed;
mod prefix;
#[cfg(test)]
mod tests;

pub use batches::calls;
pub use deletions::{Deleted, Deletions, Revisions};
pub use destination::Destination;
pub use difference::{Current, Difference, Entry, Verdict};
pub use history::{History, ListedChange, LiveBounds, Period, UnknownChanges};
pub use managed::Manager;
pub use prefix::Prefix;

use crate::units::size;

/// Why nothing is written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "the range has a gap: neither etcd nor a delta has the changes of {0}, so the last values \
         are unknown. Pass a range without it, or take the keys as of an earlier point with \
         --to-revision or --from"
    )]
    Gap(Revisions),
    #[error(
        "the later changes of {0} are unknown, so one of these keys may have been recreated and \
         deleted on purpose since. If none was, pass --allow-later-gaps"
    )]
    LaterGap(Revisions),
    #[error("the range ends after the cluster's current revision, which is {current}")]
    FutureRevision { current: i64 },
    #[error(
        "the cluster was rolled back, so revision {0} has several meanings. Take the keys as of an \
         earlier point with --to-revision and --from"
    )]
    OtherHistory(i64),
    #[error(
        "the prefix covers keys of {}, such as {key}. {} If you are sure, pass \
         --allow-managed-keys",
        .manager.name(), .manager.advice()
    )]
    Managed { manager: Manager, key: String },
    #[error(
        "node {0} has another cluster of this name, or another incarnation of it. Use the state \
         that was applied last"
    )]
    OtherCluster(String),
    #[error("the state is outdated: it lacks an apply by {0}. Use the state of that apply")]
    OutdatedState(String),
    #[error("{split}. Run `terraform-provider-etcd doctor {cluster}`")]
    SplitBrain { cluster: String, split: String },
    #[error(
        "no member is known to be healthy. {causes}Run `terraform-provider-etcd doctor {cluster}`"
    )]
    Unavailable { cluster: String, causes: String },
    #[error(
        "the cluster has the alarm {alarm}, so it accepts no writes. Run `terraform-provider-etcd \
         doctor {cluster}`"
    )]
    Alarm { cluster: String, alarm: String },
    #[error(
        "the database could grow to {}, but its quota is {}. Raise quota_backend_bytes, or compact \
         and defragment the cluster, or choose a longer prefix",
        size(*.needed_bytes), size(*.quota_bytes)
    )]
    Quota { needed_bytes: u64, quota_bytes: u64 },
}
