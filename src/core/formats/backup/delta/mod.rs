//! Point-in-time recovery: the names of deltas, the chains that they form, and their retention.
//!
//! Hosts may only list and write objects, so everything that links a chain is encoded in names.

mod entry;
#[cfg(test)]
mod fixture;
mod progress;
mod recovery;
mod retention;
mod span;
mod timeline;
mod window;

pub use entry::{Entry, EntryKind, Timeline, folder, hour_prefix, series};
pub use progress::{PROGRESS_FORMAT, Progress, progress_file};
pub use recovery::{Recovery, RecoveryTarget, Unavailable, select};
pub use retention::{Expiry, expiry};
pub use span::{Gap, Point, Span, Unread};
pub use timeline::{intact_base, membership, starts};
pub use window::{Chains, Window};
