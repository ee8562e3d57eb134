//! Symbolic links.

use std::{fs, path::Path};

use semver::Version;

use super::directory::make_parents;
use crate::{
    failure::Failed,
    files::{atomic, root::Root},
    proto::{Link, Outcome},
    state::ledger::{ItemKind, Ledger, SharedKind, Standing},
};

/// Whether the link is ours to make.
pub(crate) fn enter(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &Link,
) -> Result<bool, Failed> {
    let there = fs::symlink_metadata(root.wanted(&desired.path)?).is_ok();
    if desired.target.is_empty() {
        return Err(Failed::invalid(
            &desired.path,
            format!("the link {} points nowhere", desired.path),
        ));
    }
    match ledger.standing(&desired.path, owner) {
        Standing::Other(_) | Standing::Unknown if desired.unless_foreign && there => {
            return Ok(false);
        }
        Standing::Other(other) => return Err(Failed::conflict(&desired.path, other)),
        Standing::Unknown if there && !points_there(root, desired) => {
            return Err(Failed::foreign(&desired.path));
        }
        Standing::Shared if !desired.shared => {
            return Err(Failed::conflict(&desired.path, "several owners"));
        }
        Standing::Own | Standing::Shared | Standing::Unknown => {}
    }
    // What leads to a thing of ours is ours, however made: alone it would lead nowhere.
    let is_new = ledger.standing(&desired.path, owner) == Standing::Unknown;
    if desired.shared {
        ledger.share(root, owner, &desired.path, SharedKind::Link, None);
        if let Some(link) = ledger.shared.get_mut(&desired.path).filter(|_| is_new) {
            link.made = true;
        }
    } else {
        ledger.enter(root, owner, &desired.path, ItemKind::Link, None);
        let items = ledger.owners.get_mut(owner).map(|entry| &mut entry.items);
        if let Some(link) = items
            .and_then(|items| items.get_mut(&desired.path))
            .filter(|_| is_new)
        {
            link.made = true;
        }
    }
    Ok(true)
}

fn points_there(root: &Root, desired: &Link) -> bool {
    fs::read_link(root.at(&desired.path)).is_ok_and(|target| target == Path::new(&desired.target))
}

/// Version of a program by the directory of its release: `/opt/etcd/3.5.35/etcdctl`.
pub(crate) fn version(program: &Path) -> Option<Version> {
    let directory = program.parent()?.file_name()?;
    Version::parse(directory.to_str()?).ok()
}

/// Whether a link that is there for people, such as /opt/bin/etcdctl, leads to a newer version of the
/// program: that one speaks with all clusters of the host.
fn leads_to_newer(root: &Root, desired: &Link) -> bool {
    let Ok(there) = fs::read_link(root.at(&desired.path)) else {
        return false;
    };
    desired.unless_foreign
        && version(&there) > version(Path::new(&desired.target))
        && root.at(&there.to_string_lossy()).exists()
}

pub(crate) fn make(root: &Root, desired: &Link) -> Result<Outcome, Failed> {
    let path = root.at(&desired.path);
    let found = fs::symlink_metadata(&path).is_ok();
    if points_there(root, desired) || leads_to_newer(root, desired) {
        return Ok(Outcome::NotNeeded);
    }
    make_parents(&path)?;
    atomic::link(&path, &desired.target)?;
    Ok(if found {
        Outcome::Updated
    } else {
        Outcome::Added
    })
}
