//! Free space on file systems.

use std::path::Path;

use rustix::fs::{StatVfs, statvfs};

/// Statistics of the file system that holds `path`, or its nearest existing ancestor.
pub(crate) fn nearest_statvfs(path: &Path) -> Option<StatVfs> {
    path.ancestors().find_map(|path| statvfs(path).ok())
}

/// The space available to unprivileged users at `path`, or at its nearest existing ancestor.
pub(crate) fn free_bytes(path: &Path) -> u64 {
    nearest_statvfs(path).map_or(0, |space| space.f_bavail.saturating_mul(space.f_frsize))
}

/// The size of that file system.
pub(crate) fn total_bytes(path: &Path) -> u64 {
    nearest_statvfs(path).map_or(0, |space| space.f_blocks.saturating_mul(space.f_frsize))
}
