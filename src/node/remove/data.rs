//! Moves aside or deletes directories that a service user owns.
//!
//! That user can replace any entry at any time, so nothing here uses paths. Each directory is
//! opened relative to its parent, and stays open while it is in use.

use std::{io, path::Path};

use crate::{
    clock,
    failure::Failed,
    files::{
        record,
        root::Root,
        tree::{LOST_AND_FOUND, SET_ASIDE_DIRECTORY, Tree},
    },
};

/// Moves a directory to the root-only `<parent>/deleted/<name>-<UTC time>`. If the directory is
/// pre-existing or a mount point, it stays, and its content moves to `deleted` inside it. Returns
/// the new path, or `None` if there was nothing to keep.
pub(crate) fn set_aside(
    root: &Root,
    path: &str,
    is_created: bool,
    now_ms: i64,
) -> Result<Option<String>, Failed> {
    let place = root.at(path);
    let Some(data) = Tree::find(&place)?.filter(Tree::is_populated) else {
        return Ok(None);
    };
    data.check_no_mounts()?;
    let failed = |error: &io::Error| Failed::io("moving aside", &place, error);
    let (parent, name) = split(path);
    let base_name = format!("{name}-{}", clock::stamp(now_ms));
    if is_created {
        let above = Tree::open(&root.at(parent))?;
        let kept = above.private_subdirectory(SET_ASIDE_DIRECTORY)?;
        let new_name = kept.unused_name(&base_name);
        match above.move_entry(name.as_ref(), &kept, new_name.as_ref()) {
            Ok(()) => {
                kept.sync()?;
                above.sync()?;
                kept.private_subdirectory(&new_name)?.change_owner(record::root_ids())?;
                return Ok(Some(format!("{parent}/{SET_ASIDE_DIRECTORY}/{new_name}")));
            }
            // It is a mount point.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::ResourceBusy | io::ErrorKind::CrossesDevices
                ) => {}
            Err(error) => return Err(failed(&error)),
        }
    }
    let mut inside = data.names()?;
    inside.retain(|name| name != SET_ASIDE_DIRECTORY && name != LOST_AND_FOUND);
    if inside.is_empty() {
        return Ok(None);
    }
    let kept = data.private_subdirectory(SET_ASIDE_DIRECTORY)?;
    let new_name = kept.unused_name(&base_name);
    let aside = kept.private_subdirectory(&new_name)?;
    for name in inside {
        data.move_entry(&name, &aside, &name).map_err(|error| failed(&error))?;
    }
    [&aside, &kept, &data].into_iter().try_for_each(Tree::sync)?;
    aside.change_owner(record::root_ids())?;
    Ok(Some(format!("{path}/{SET_ASIDE_DIRECTORY}/{new_name}")))
}

/// Deletes a directory recursively. A pre-existing directory is only emptied.
pub(super) fn remove(root: &Root, path: &str, is_created: bool) -> Result<(), Failed> {
    let Some(directory) = Tree::find(&root.at(path))? else {
        return Ok(());
    };
    for name in directory.names()? {
        if is_created || name != LOST_AND_FOUND {
            directory.remove(&name)?;
        }
    }
    directory.sync()?;
    if is_created {
        remove_if_empty(root, path)?;
    }
    Ok(())
}

/// Like [`remove`], but keeps the copies that were moved aside inside the directory.
pub(super) fn remove_data(root: &Root, path: &str, is_created: bool) -> Result<(), Failed> {
    let aside = format!("{path}/{SET_ASIDE_DIRECTORY}");
    let has_copies =
        crate::state::set_aside::list(root, path).iter().any(|copy| copy.starts_with(&aside));
    let Some(directory) = Tree::find(&root.at(path))?.filter(|_| has_copies) else {
        return remove(root, path, is_created);
    };
    for name in directory.names()? {
        if name != SET_ASIDE_DIRECTORY && name != LOST_AND_FOUND {
            directory.remove(&name)?;
        }
    }
    directory.sync()
}

/// Removes a directory, unless it is a mount point or contains data that was moved aside.
pub(super) fn remove_if_empty(root: &Root, path: &str) -> Result<(), Failed> {
    let (parent, name) = split(path);
    match Tree::find(&root.at(parent))? {
        Some(above) => above.remove_if_empty(name.as_ref()).and_then(|()| above.sync()),
        None => Ok(()),
    }
}

/// Removes a managed file somewhere under the directory `data`.
pub(super) fn remove_file(root: &Root, data: &str, path: &str) -> Result<(), Failed> {
    let below = path.trim_prefix(data);
    match Tree::find(&root.at(data))? {
        Some(data) => data.remove_below(Path::new(below.trim_start_matches('/'))),
        None => Ok(()),
    }
}

fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}
