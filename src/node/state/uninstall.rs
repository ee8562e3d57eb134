//! Leaves a host as it was once nothing on it needs us.

use std::{fs, io};

use super::{
    journal,
    ledger::{self, Ledger},
    lock,
};
use crate::{failure::Failed, files::root::Root};

/// Directories of image builds. A build has no owner in the ledger: it is ours by its place alone.
pub(crate) const BUILDS: &str = "/var/lib/etcd-node/builds";

/// Whether a build runs on this host, or was cut off.
pub(crate) fn has_builds(root: &Root) -> bool {
    fs::read_dir(root.at(BUILDS)).is_ok_and(|mut builds| builds.next().is_some())
}

/// Removes the helper and its own files when no owner, no unfinished creation and no build is left. Data that a
/// person keeps stays. The caller holds the host's lock.
pub(crate) fn leave_if_last(root: &Root, ledger: &Ledger) -> Result<bool, Failed> {
    if !ledger.owners.is_empty() || !journal::all(root)?.is_empty() || has_builds(root) {
        return Ok(false);
    }
    for path in ["/opt/etcd-node", ledger::HOME, "/etc/etcd-node"] {
        let path = root.at(path);
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Failed::io("removing", &path, &error));
            }
            _ => {}
        }
    }
    lock::leave(root);
    Ok(true)
}
