//! Keeps a copy of the revocation list beside each member's data.
//!
//! The list is on the system disk. If a host is reinstalled and only its data disk survives, a
//! restore from that disk would otherwise accept every revoked certificate again.

use std::{
    collections::BTreeSet,
    io::Write as _,
    path::{Path, PathBuf},
};

use formats::{
    name::Name,
    pki::{revocation, serial::Serial},
};

use crate::{
    failure::Failed,
    files::{bounded, root::Root, tree::Tree},
    state::ledger::{ItemKind, Ledger},
};

/// It is in `member`, so that it moves with the data and never counts as data itself.
const NAME: &str = "revoked-serials";
const UNFINISHED: &str = "revoked-serials.new";

/// Updates the copy of a cluster's member, if that has data. A full or failing data disk must not
/// block a revocation, so a failure is left to the next call.
pub(super) fn update(root: &Root, ledger: &Ledger, owner: &str) {
    let cluster = owner.strip_prefix("etcd_cluster/").and_then(|name| Name::parse(name).ok());
    let list = cluster.and_then(|name| bounded::text(&root.at(&revocation::list_path(&name))));
    let Some(list) = list else { return };
    for data in data_directories(root, ledger, owner) {
        let _ = write(&data, &list);
    }
}

/// The serial numbers in the copies of a cluster's member.
pub(super) fn read_all(root: &Root, ledger: &Ledger, owner: &str) -> BTreeSet<Serial> {
    data_directories(root, ledger, owner).iter().filter_map(|data| read(data)).flatten().collect()
}

fn data_directories(root: &Root, ledger: &Ledger, owner: &str) -> Vec<PathBuf> {
    let items = ledger.owners.get(owner).into_iter().flat_map(|entry| &entry.items);
    items.filter(|(_, item)| item.kind == ItemKind::Data).map(|(path, _)| root.at(path)).collect()
}

fn member(data: &Path) -> Result<Tree, Failed> {
    Tree::open(data)?.subdirectory("member")
}

fn write(data: &Path, list: &str) -> Result<(), Failed> {
    let member = member(data)?;
    if read(data) == Some(revocation::parse(list)) {
        return Ok(());
    }
    member.remove(UNFINISHED.as_ref())?;
    let mut file = member.create_file(UNFINISHED)?;
    file.write_all(list.as_bytes())
        .and_then(|()| file.sync_all())
        .map_err(|error| Failed::io("writing", member.path(), &error))?;
    member.rename(UNFINISHED, &member, NAME)?;
    member.sync()
}

/// The serial numbers in the list of a data directory.
pub(crate) fn read(data: &Path) -> Option<BTreeSet<Serial>> {
    let content = member(data).ok()?.read(NAME.as_ref()).ok()?;
    Some(revocation::parse(str::from_utf8(content.expose()).ok()?))
}
