//! Moves the built data into a member's empty directories.

use std::{io, path::Path};

use super::{
    WAL_BYTES,
    staging::{self, Staging, discard},
};
use crate::{
    disk_space,
    etcd::membership::check_stopped_data,
    failure::Failed,
    files::{
        ownership::Ids,
        root::Root,
        tree::{SET_ASIDE_DIRECTORY, Tree},
    },
    proto::{InstallDataRequest, InstallDataResponse, Outcome},
    state::set_aside,
    system::account,
};

const MEMBER: &str = "member";
const WAL: &str = "wal";

/// Does nothing if the member has data. `member` arrives last, so it is always complete, and an
/// interrupted call can be repeated.
pub(crate) fn install(
    root: &Root,
    request: &InstallDataRequest,
    operator: &str,
) -> Result<InstallDataResponse, Failed> {
    let target = request.staging.clone().unwrap_or_default();
    check_stopped_data(root, &target.owner, &target.data_path, &request.unit)?;
    let data = Tree::open(&root.checked_path(&target.data_path)?)?;
    let mut response = InstallDataResponse::default();
    response.set_outcome(Outcome::NotNeeded);
    if !data.has(MEMBER.as_ref()) {
        let ids = account::ids(root, &request.user, &request.group)?;
        let staging = Staging::open(root, &target)?;
        let built = staging.tree.subdirectory(&staging::built(&request.token));
        let built = built.map_err(|_| staging::missing(&target.data_path))?;
        install_log(root, &built, &request.wal_path, ids)?;
        match built.move_entry(MEMBER.as_ref(), &data, MEMBER.as_ref()) {
            Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                let size = built.subdirectory(MEMBER)?.size_bytes()?;
                response.previous_path = make_room(root, &staging, &target.data_path, size)?;
                if !response.previous_path.is_empty() {
                    set_aside::record(root, &target.owner, &response.previous_path, operator)?;
                }
                copy(&built, MEMBER, &data, Some(ids))?;
            }
            moved => moved.map_err(|error| Failed::io("writing", data.path(), &error))?,
        }
        data.sync()?;
        response.set_outcome(Outcome::Added);
    }
    discard(root, &target, operator)?;
    Ok(response)
}

fn install_log(root: &Root, built: &Tree, wal_path: &str, ids: Ids) -> Result<(), Failed> {
    if !wal_path.is_empty() {
        let wal = root.checked_path(wal_path)?;
        let parent = Tree::open(wal.parent().unwrap_or_else(|| Path::new("/")))?;
        // A WAL without a database is left over from an interrupted restore.
        parent.remove(WAL.as_ref())?;
        return copy(built, WAL, &parent, Some(ids));
    }
    if built.has(WAL.as_ref()) {
        let member = built.subdirectory(MEMBER)?;
        built.rename(WAL, &member, WAL)?;
        member.sync()?;
    }
    Ok(())
}

/// Copies a directory to another file system, where it gets its name once it is complete.
fn copy(from: &Tree, name: &str, to: &Tree, owner: Option<Ids>) -> Result<(), Failed> {
    let unfinished = format!("restoring-{name}");
    to.remove(unfinished.as_ref())?;
    let copy = to.private_subdirectory(&unfinished)?;
    from.subdirectory(name)?.copy_into(&copy)?;
    if let Some(ids) = owner {
        copy.give_to(ids)?;
    }
    to.rename(&unfinished, to, name)?;
    to.sync()
}

/// Moves the member's previous data to the file system of the staging directory, unless the new
/// data fits beside it. Returns its new path, or an empty string.
fn make_room(
    root: &Root,
    staging: &Staging,
    data_path: &str,
    size_bytes: u64,
) -> Result<String, Failed> {
    if disk_space::free_bytes(&root.at(data_path)) >= size_bytes + 2 * WAL_BYTES {
        return Ok(String::new());
    }
    let newest = set_aside::list(root, data_path).into_iter().next();
    let Some((_, name)) = newest.as_ref().and_then(|path| path.rsplit_once('/')) else {
        return Ok(String::new());
    };
    let (parent, _) = data_path.rsplit_once('/').unwrap_or_default();
    for above in [parent, data_path] {
        let kept = Tree::open(&root.at(above))?.subdirectory(SET_ASIDE_DIRECTORY);
        let Some(kept) = kept.ok().filter(|kept| kept.has(name.as_ref())) else { continue };
        let elsewhere = Tree::open(&root.at(&staging.place.above))?;
        let to = elsewhere.private_subdirectory(SET_ASIDE_DIRECTORY)?;
        elsewhere.sync()?;
        // An interrupted call may have completed the copy, and deleted a part of the original.
        if !to.has(name.as_ref()) {
            copy(&kept, name, &to, None)?;
        }
        kept.remove(name.as_ref())?;
        return Ok(format!("{}/{SET_ASIDE_DIRECTORY}/{name}", staging.place.above));
    }
    Ok(String::new())
}
