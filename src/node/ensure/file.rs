//! Files with owner, mode and content.

use std::{fs, os::unix::fs::MetadataExt};

use super::directory::make_parents;
use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    proto::{File, Outcome},
    state::ledger::{ItemKind, Ledger, SharedKind, Standing},
    system::account,
};

/// A file's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tenure {
    Own(ItemKind),
    /// `follows`: its other users take new bytes over.
    Shared {
        kind: SharedKind,
        follows: bool,
    },
}

/// A file as it should be.
pub(crate) struct DesiredFile<'a> {
    pub(crate) path: &'a str,
    pub(crate) user: &'a str,
    pub(crate) group: &'a str,
    pub(crate) mode: u32,
    pub(crate) content: &'a [u8],
    pub(crate) tenure: Tenure,
    /// Only the helper changes it, so a hash reveals outside edits. A certificate renews itself.
    pub(crate) is_hashed: bool,
}

impl<'a> From<&'a File> for DesiredFile<'a> {
    fn from(file: &'a File) -> Self {
        let tenure = match (file.shared, file.unit) {
            (true, unit) => Tenure::Shared {
                kind: if unit {
                    SharedKind::Unit
                } else {
                    SharedKind::File
                },
                follows: file.follows,
            },
            (false, true) => Tenure::Own(ItemKind::Unit),
            (false, false) => Tenure::Own(ItemKind::File),
        };
        Self {
            path: &file.path,
            user: &file.user,
            group: &file.group,
            mode: file.mode,
            content: &file.content,
            tenure,
            is_hashed: true,
        }
    }
}

pub(super) fn enter(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &DesiredFile<'_>,
) -> Result<(), Failed> {
    let found = fs::symlink_metadata(root.wanted(desired.path)?).ok();
    match (ledger.standing(desired.path, owner), desired.tenure) {
        (Standing::Other(other), _) => return Err(Failed::conflict(desired.path, other)),
        (Standing::Shared, Tenure::Own(_)) => {
            return Err(Failed::conflict(desired.path, "several owners"));
        }
        (Standing::Own, Tenure::Shared { .. }) => {
            return Err(Failed::conflict(desired.path, &format!("{owner} alone")));
        }
        (Standing::Unknown, Tenure::Own(_)) if found.is_some() => {
            return Err(Failed::foreign(desired.path));
        }
        // A ledger that was lost knew it: what several use, the root of a CA say, is the same for all.
        (Standing::Unknown, Tenure::Shared { .. }) if found.is_some() && !holds(root, desired) => {
            return Err(Failed::foreign(desired.path));
        }
        _ if found.is_some_and(|found| found.is_dir()) => {
            return Err(Failed::foreign(desired.path));
        }
        _ => {}
    }
    let sha256 = desired
        .is_hashed
        .then(|| ledger.fingerprint(desired.path, desired.content));
    match desired.tenure {
        Tenure::Own(kind) => ledger.enter(root, owner, desired.path, kind, sha256),
        Tenure::Shared { kind, follows } => {
            if !follows && let Some(other) = relying(ledger, owner, desired.path, sha256.as_deref())
            {
                return Err(Failed::relied_upon(desired.path, other));
            }
            let is_known = ledger.standing(desired.path, owner) != Standing::Unknown;
            ledger.share(root, owner, desired.path, kind, sha256);
            // One that holds our very bytes was made by us, and goes with its last user: else the next CA of this
            // name would meet the file of the former one.
            if let Some(shared) = ledger.shared.get_mut(desired.path) {
                shared.made |= !is_known;
            }
        }
    }
    Ok(())
}

/// Whether a file holds the desired content already.
fn holds(root: &Root, desired: &DesiredFile<'_>) -> bool {
    let path = root.at(desired.path);
    let is_file = fs::symlink_metadata(&path).is_ok_and(|found| found.is_file());
    is_file && fs::read(&path).is_ok_and(|content| content == desired.content)
}

/// Another owner that has a shared file with other bytes than those of `sha256`: they may be what it
/// trusts.
fn relying<'a>(
    ledger: &'a Ledger,
    owner: &str,
    path: &str,
    sha256: Option<&str>,
) -> Option<&'a str> {
    let shared = ledger.shared.get(path)?;
    let recorded = shared.pending.as_deref().unwrap_or(&shared.sha256);
    let other = shared.owners.iter().find(|other| *other != owner)?;
    (Some(recorded) != sha256).then_some(other.as_str())
}

pub(super) fn write(root: &Root, desired: &DesiredFile<'_>) -> Result<Outcome, Failed> {
    let path = root.at(desired.path);
    let ids = account::ids(root, desired.user, desired.group)?;
    let found = fs::symlink_metadata(&path).ok();
    let is_right = found.as_ref().is_some_and(|found| {
        found.is_file()
            && found.mode() & 0o7777 == desired.mode
            && Ids::of(found) == ids
            && found.len() == desired.content.len() as u64
            && fs::read(&path).is_ok_and(|content| content == desired.content)
    });
    if is_right {
        return Ok(Outcome::NotNeeded);
    }
    make_parents(&path)?;
    atomic::write(&path, desired.content, ids, desired.mode)?;
    Ok(if found.is_some() {
        Outcome::Updated
    } else {
        Outcome::Added
    })
}
