//! An entry of a store's listing.

/// A file in a cluster's folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// Relative to that folder.
    pub path: String,
    /// In bytes.
    pub size: u64,
    /// The modification time in Unix seconds, by the store's clock.
    pub written_s: i64,
}
