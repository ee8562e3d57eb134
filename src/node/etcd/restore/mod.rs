//! Builds a member's new data beside the old, and moves it into place (ADR 51).
//!
//! | Call | Module | Leaves in the [staging directory](staging) |
//! |---|---|---|
//! | `StageSnapshot`, `DownloadSnapshot` | [`snapshot`] | `db` |
//! | `StageMember` | [`member`] | `db` |
//! | `ReplayDeltas` | [`replay`] | `db`, at a later revision |
//! | `PrepareDatabase` | [`build`] | `db` without expired leases, and `prepared` |
//! | `BuildData` | [`build`] | `built-<hash of the token>`, which is synced |
//! | `InstallData` | [`install`] | Nothing |
//!
//! The database is written once, and then only appended to and renamed.

mod build;
pub(crate) mod download;
mod install;
mod member;
mod replay;
mod snapshot;
mod staging;

use std::time::Duration;

pub(crate) use build::{build, prepare};
pub(crate) use install::install;
pub(crate) use member::stage_member;
pub(crate) use replay::replay;
pub(crate) use snapshot::{receive, stage};
pub(crate) use staging::{discard, has_built_data};

use crate::proto::{Outcome, RestoreResponse};

/// Enough to process 8 GB twice on a slow disk.
const TIMEOUT: Duration = Duration::from_hours(1);

/// The space that etcd preallocates for a WAL segment (`SegmentSizeBytes` in `wal.go`).
const WAL_BYTES: u64 = 64 << 20;

fn response(outcome: Outcome) -> RestoreResponse {
    RestoreResponse { outcome: outcome.into() }
}
