//! The content of backups: etcd's database file, and the deltas that are applied to it.

mod bolt;
mod chain;
mod compact;
#[expect(missing_docs, reason = "fields are documented where the name is not enough")]
pub mod line;
pub mod mvcc;
mod replay;
mod rules;
mod select;
mod summary;

pub use bolt::Database;
pub use chain::ReplayError;
pub use compact::recover;
pub use replay::{Replayed, replay};
pub use select::{Selection, changes};
pub use summary::Summary;
