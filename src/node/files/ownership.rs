//! The owner of a file.

use std::{fs::Metadata, os::unix::fs::MetadataExt};

/// Numbers that a file belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ids {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
}

impl Ids {
    /// Those of a file that was looked at.
    pub(crate) fn of(found: &Metadata) -> Self {
        Self {
            uid: found.uid(),
            gid: found.gid(),
        }
    }
}
