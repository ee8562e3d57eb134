//! The content of backups: etcd's database file, and the deltas that are applied to it.

mod bolt;
mod chain;
mod compact;
#[expect(missing_docs, reason = "fields are documented where the name is not enough")]
pub mod line;
mod live;
pub mod mvcc;
mod replay;
mod restore;
mod rules;
mod select;
mod summary;
mod usage;
pub mod wal;

pub use bolt::Database;
pub use chain::ReplayError;
pub use compact::{advance, recover};
pub use live::{HistoryQuery, Live, LiveError};
pub use replay::{Replayed, replay};
pub use restore::{Dropped, Prepared};
pub use select::{Selection, changes};
pub use summary::Summary;
