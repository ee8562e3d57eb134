//! Symbolic links.

use std::{fs, path::Path};

use semver::Version;

use super::directory::create_parents;
use crate::{
    failure::Failed,
    files::{atomic, root::Root},
    proto::{Link, Outcome},
    state::ledger::{ItemKind, Ledger, Ownership, SharedKind},
};

/// Records the link in the ledger. Returns false if it is to be skipped.
pub(crate) fn track(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &Link,
) -> Result<bool, Failed> {
    let existing = fs::symlink_metadata(root.checked_path(&desired.path)?).is_ok();
    if desired.target.is_empty() {
        return Err(Failed::invalid(
            &desired.path,
            format!("the link {} has no target", desired.path),
        ));
    }
    match ledger.ownership(&desired.path, owner) {
        Ownership::Other(_) | Ownership::Unknown if desired.skip_if_unmanaged && existing => {
            return Ok(false);
        }
        Ownership::Other(other) => return Err(Failed::conflict(&desired.path, other)),
        Ownership::Unknown if existing && !has_target(root, desired) => {
            return Err(Failed::unmanaged(&desired.path));
        }
        Ownership::Shared if !desired.shared => {
            return Err(Failed::conflict(&desired.path, "several owners"));
        }
        Ownership::Own | Ownership::Shared | Ownership::Unknown => {}
    }
    // Adopt an existing link to a managed target, because it would dangle once the target is
    // removed.
    let is_new = ledger.ownership(&desired.path, owner) == Ownership::Unknown;
    if desired.shared {
        ledger.share(root, owner, &desired.path, SharedKind::Link, None);
        if is_new && let Some(link) = ledger.shared.get_mut(&desired.path) {
            link.is_created = true;
        }
    } else {
        ledger.track(root, owner, &desired.path, ItemKind::Link, None);
        if is_new
            && let Some(entry) = ledger.owners.get_mut(owner)
            && let Some(link) = entry.items.get_mut(&desired.path)
        {
            link.is_created = true;
        }
    }
    Ok(true)
}

fn has_target(root: &Root, desired: &Link) -> bool {
    fs::read_link(root.at(&desired.path)).is_ok_and(|target| target == Path::new(&desired.target))
}

/// The version of a binary, taken from its directory: `/opt/etcd/3.5.35/etcdctl`.
pub(crate) fn version(binary: &Path) -> Option<Version> {
    let directory = binary.parent()?.file_name()?;
    Version::parse(directory.to_str()?).ok()
}

/// Whether a convenience link such as /opt/bin/etcdctl already points to a newer version, which can
/// talk to all clusters on the host.
fn points_to_newer(root: &Root, desired: &Link) -> bool {
    let Ok(existing) = fs::read_link(root.at(&desired.path)) else {
        return false;
    };
    desired.skip_if_unmanaged
        && version(&existing) > version(Path::new(&desired.target))
        && root.at(&existing.to_string_lossy()).exists()
}

pub(crate) fn create(root: &Root, desired: &Link) -> Result<Outcome, Failed> {
    let path = root.at(&desired.path);
    let found = fs::symlink_metadata(&path).is_ok();
    // Another tool may have installed its own binary over a convenience link.
    let is_replaced = desired.skip_if_unmanaged && found && !path.is_symlink();
    if is_replaced || has_target(root, desired) || points_to_newer(root, desired) {
        return Ok(Outcome::NotNeeded);
    }
    create_parents(&path)?;
    atomic::link(&path, &desired.target)?;
    Ok(if found { Outcome::Updated } else { Outcome::Added })
}
