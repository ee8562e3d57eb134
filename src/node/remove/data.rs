//! Directories that a service's user owns: moved aside, or removed with all that is in them.
//!
//! That user may exchange any name in them at any moment. So nothing here works by path: each directory
//! is opened from the one above it, and stays open for as long as it is worked on.

use std::{io, path::Path};

use crate::{
    clock,
    failure::Failed,
    files::{
        record,
        root::Root,
        tree::{KEPT, LOST_AND_FOUND, Tree},
    },
};

/// Moves a directory to `<parent>/deleted/<name>-<UTC time>`, root's alone. One that was there
/// before us, or has a file system of its own, stays and its content is moved below itself. Answers
/// where to; `None` if there is nothing to keep.
pub(crate) fn set_aside(
    root: &Root,
    path: &str,
    made: bool,
    now_ms: i64,
) -> Result<Option<String>, Failed> {
    let place = root.at(path);
    let Some(data) = Tree::find(&place)?.filter(Tree::is_populated) else {
        return Ok(None);
    };
    data.refuse_mounts()?;
    let failed = |error: &io::Error| Failed::io("moving aside", &place, error);
    let (parent, name) = split(path);
    let wanted = format!("{name}-{}", clock::stamp(now_ms));
    if made {
        let above = Tree::open(&root.at(parent))?;
        let kept = above.private(KEPT)?;
        let new_name = kept.unused(&wanted);
        match above.hand(name.as_ref(), &kept, new_name.as_ref()) {
            Ok(()) => {
                kept.private(&new_name)?.give(record::root_ids())?;
                return Ok(Some(format!("{parent}/{KEPT}/{new_name}")));
            }
            // A file system of its own.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::ResourceBusy | io::ErrorKind::CrossesDevices
                ) => {}
            Err(error) => return Err(failed(&error)),
        }
    }
    let mut inside = data.names()?;
    inside.retain(|name| name != KEPT && name != LOST_AND_FOUND);
    if inside.is_empty() {
        return Ok(None);
    }
    let kept = data.private(KEPT)?;
    let new_name = kept.unused(&wanted);
    let aside = kept.private(&new_name)?;
    for name in inside {
        data.hand(&name, &aside, &name)
            .map_err(|error| failed(&error))?;
    }
    aside.give(record::root_ids())?;
    Ok(Some(format!("{path}/{KEPT}/{new_name}")))
}

/// Removes a directory with its content. One that was there before us stays, empty.
pub(super) fn remove(root: &Root, path: &str, made: bool) -> Result<(), Failed> {
    let Some(directory) = Tree::find(&root.at(path))? else {
        return Ok(());
    };
    for name in directory.names()? {
        if made || name != LOST_AND_FOUND {
            directory.remove(&name)?;
        }
    }
    if made {
        remove_if_empty(root, path)?;
    }
    Ok(())
}

/// One that holds what was set aside before, or is a file system, stays.
pub(super) fn remove_if_empty(root: &Root, path: &str) -> Result<(), Failed> {
    let (parent, name) = split(path);
    match Tree::find(&root.at(parent))? {
        Some(above) => above.remove_if_empty(name.as_ref()),
        None => Ok(()),
    }
}

/// Removes a file of ours that lies somewhere below the directory `data`.
pub(super) fn remove_file(root: &Root, data: &str, path: &str) -> Result<(), Failed> {
    let below = path.strip_prefix(data).unwrap_or(path);
    match Tree::find(&root.at(data))? {
        Some(data) => data.remove_below(Path::new(below.trim_start_matches('/'))),
        None => Ok(()),
    }
}

fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}
