//! Files with owner, mode and content.

use std::{fs, os::unix::fs::MetadataExt};

use super::directory::create_parents;
use crate::{
    failure::Failed,
    files::{atomic, ownership::Ids, root::Root},
    proto::{File, Outcome},
    state::ledger::{ItemKind, Ledger, Ownership, SharedKind},
    system::account,
};

/// Whether a file has one owner or is shared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sharing {
    Own(ItemKind),
    /// With `follows`, any owner may change the content for all owners.
    Shared {
        kind: SharedKind,
        follows: bool,
    },
}

pub(crate) struct DesiredFile<'a> {
    pub(crate) path: &'a str,
    pub(crate) user: &'a str,
    pub(crate) group: &'a str,
    pub(crate) mode: u32,
    pub(crate) content: &'a [u8],
    pub(crate) sharing: Sharing,
    /// Whether to record a hash to detect outside edits. False for certificates, which renewal
    /// rewrites.
    pub(crate) is_hashed: bool,
}

impl<'a> From<&'a File> for DesiredFile<'a> {
    fn from(file: &'a File) -> Self {
        let sharing = match (file.shared, file.unit) {
            (true, unit) => Sharing::Shared {
                kind: if unit { SharedKind::Unit } else { SharedKind::File },
                follows: file.follows,
            },
            (false, true) => Sharing::Own(ItemKind::Unit),
            (false, false) => Sharing::Own(ItemKind::File),
        };
        Self {
            path: &file.path,
            user: &file.user,
            group: &file.group,
            mode: file.mode,
            content: &file.content,
            sharing,
            is_hashed: true,
        }
    }
}

pub(super) fn track(
    root: &Root,
    ledger: &mut Ledger,
    owner: &str,
    desired: &DesiredFile<'_>,
) -> Result<(), Failed> {
    let found = fs::symlink_metadata(root.checked_path(desired.path)?).ok();
    match (ledger.ownership(desired.path, owner), desired.sharing) {
        (Ownership::Other(other), _) => return Err(Failed::conflict(desired.path, other)),
        (Ownership::Shared, Sharing::Own(_)) => {
            return Err(Failed::conflict(desired.path, "several owners"));
        }
        (Ownership::Own, Sharing::Shared { .. }) => {
            return Err(Failed::conflict(desired.path, &format!("{owner} alone")));
        }
        (Ownership::Unknown, Sharing::Own(_)) if found.is_some() => {
            return Err(Failed::unmanaged(desired.path));
        }
        // A shared file with identical content, such as a CA root, is adopted: it was probably
        // recorded in a ledger that has been lost.
        (Ownership::Unknown, Sharing::Shared { .. })
            if found.is_some() && !has_content(root, desired) =>
        {
            return Err(Failed::unmanaged(desired.path));
        }
        _ if found.is_some_and(|found| found.is_dir()) => {
            return Err(Failed::unmanaged(desired.path));
        }
        _ => {}
    }
    let sha256 = desired.is_hashed.then(|| ledger.fingerprint(desired.path, desired.content));
    match desired.sharing {
        Sharing::Own(kind) => ledger.track(root, owner, desired.path, kind, sha256),
        Sharing::Shared { kind, follows } => {
            if !follows
                && let Some(other) = dependent_owner(ledger, owner, desired.path, sha256.as_deref())
            {
                return Err(Failed::in_use(desired.path, other));
            }
            let is_known = ledger.ownership(desired.path, owner) != Ownership::Unknown;
            ledger.share(root, owner, desired.path, kind, sha256);
            // Treat an adopted file as created by the helper, so that it is removed with its last
            // owner. Otherwise it would block the next CA with the same name.
            if let Some(shared) = ledger.shared.get_mut(desired.path) {
                shared.is_created |= !is_known;
            }
        }
    }
    Ok(())
}

/// Whether the file already has the desired content.
fn has_content(root: &Root, desired: &DesiredFile<'_>) -> bool {
    let path = root.at(desired.path);
    let is_file = fs::symlink_metadata(&path).is_ok_and(|found| found.is_file());
    is_file
        && input::read(&path, input::TEXT_FILE_BYTES)
            .is_ok_and(|content| content == desired.content)
}

/// Returns another owner of the shared file if its recorded content differs from `sha256`. That
/// owner may depend on the content, for example as a trust anchor.
fn dependent_owner<'a>(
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
    let is_current = found.as_ref().is_some_and(|found| {
        found.is_file()
            && found.mode() & 0o7777 == desired.mode
            && Ids::of(found) == ids
            && found.len() == desired.content.len() as u64
            && input::read(&path, input::TEXT_FILE_BYTES)
                .is_ok_and(|content| content == desired.content)
    });
    if is_current {
        return Ok(Outcome::NotNeeded);
    }
    create_parents(&path)?;
    atomic::write(&path, desired.content, ids, desired.mode)?;
    Ok(if found.is_some() { Outcome::Updated } else { Outcome::Added })
}
