//! Removes the helper from a host once nothing needs it.

use std::{fs, io};

use super::{journal, ledger::Ledger, lock, own_files};
use crate::{failure::Failed, files::root::Root};

/// The directories of image builds. They have no owner in the ledger, and are managed by virtue of
/// their location.
pub(crate) const BUILDS: &str = "/var/lib/etcd-node/builds";

/// Whether a build is running on this host, or was interrupted.
pub(crate) fn has_builds(root: &Root) -> bool {
    fs::read_dir(root.at(BUILDS)).is_ok_and(|mut builds| builds.next().is_some())
}

/// Removes the helper and its state if no owner, unfinished creation or build is left. Data that
/// was moved aside is kept. The caller holds the host lock.
pub(crate) fn remove_helper_if_unused(root: &Root, ledger: &Ledger) -> Result<bool, Failed> {
    if !ledger.owners.is_empty() || !journal::all(root)?.is_empty() || has_builds(root) {
        return Ok(false);
    }
    for path in own_files::HOMES {
        let path = root.at(path);
        match fs::remove_dir_all(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(Failed::io("removing", &path, &error));
            }
            _ => {}
        }
    }
    lock::remove_files(root);
    Ok(true)
}
