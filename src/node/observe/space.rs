//! Free space and mount flags of a file system.

use std::os::unix::fs::MetadataExt;

use rustix::fs::StatVfsMountFlags;

use crate::{
    disk_space::{free_bytes, nearest_statvfs, total_bytes},
    ensure::mount_point,
    files::flags::NOEXEC,
    files::root::Root,
    proto::SpaceFact,
};

pub(super) fn fact(root: &Root, path: &str) -> SpaceFact {
    let place = root.at(path);
    let flags = nearest_statvfs(&place).map_or(StatVfsMountFlags::empty(), |space| space.f_flag);
    let existing = place.ancestors().find_map(|path| path.metadata().ok());
    SpaceFact {
        device: existing.map_or(0, |found| found.dev()),
        mount_point: mount_point(root, path).unwrap_or_default(),
        path: path.to_owned(),
        free_bytes: free_bytes(&place),
        total_bytes: total_bytes(&place),
        noexec: flags.contains(NOEXEC),
        read_only: flags.contains(StatVfsMountFlags::RDONLY),
    }
}
