//! Reads the changes between two revisions of a cluster with a watch.

mod backlog;
mod capture;

pub use backlog::Backlog;
pub use capture::{CaptureError, Gap, Position, capture};
