//! Appends to the buckets of a snapshot, which is a bbolt file (format 2) followed by its SHA-256.
//!
//! No page is modified: new pages go to the end of the file, and the meta pages are replaced last.
//! Pages that become unreachable are free, because etcd derives its free list from the tree.

mod check;
mod file;
#[cfg(test)]
pub(super) mod fixture;
mod page;
#[cfg(test)]
mod properties;
mod tree;

pub(super) use file::WithoutChecksum;
pub(super) use page::corrupt;
pub(super) use tree::Appender;
pub use tree::Database;
