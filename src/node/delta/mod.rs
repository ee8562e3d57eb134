//! Deltas: the changes between two revisions of a cluster, read by a watch and applied to a snapshot.

mod backlog;
mod bolt;
mod capture;
mod line;
mod mvcc;
mod replay;

pub use backlog::Backlog;
pub(crate) use bolt::Database;
pub use capture::{CaptureError, Gap, Position, capture};
pub use replay::{ReplayError, Replayed, replay};
