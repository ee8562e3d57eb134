//! Free space and mount flags of a file system.

use rustix::fs::StatVfsMountFlags;

use crate::{
    disk_space::{free_bytes, nearest},
    files::root::Root,
    proto::SpaceFact,
};

pub(super) fn fact(root: &Root, path: &str) -> SpaceFact {
    let place = root.at(path);
    let flags = nearest(&place).map_or(StatVfsMountFlags::empty(), |space| space.f_flag);
    SpaceFact {
        path: path.to_owned(),
        free_bytes: free_bytes(&place),
        noexec: flags.contains(StatVfsMountFlags::NOEXEC),
        read_only: flags.contains(StatVfsMountFlags::RDONLY),
    }
}
