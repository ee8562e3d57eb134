//! The copies of a resource's data that were moved aside.
//!
//! A restore, a repair or a new CA key leaves the previous data in a `deleted` directory, in plain
//! form. Its name alone does not prove whose it is: an earlier cluster may have had the same name.
//! So the ledger records each copy, `delete_data` deletes those, and any other is only listed.

use std::collections::BTreeSet;

use formats::etcd::member::{CONVENTIONAL_HOME, HOME};

use super::{ledger::Ledger, lock};
use crate::{
    failure::Failed,
    files::{
        root::Root,
        tree::{SET_ASIDE_DIRECTORY, Tree},
    },
};

/// Where a recovery puts the copies that do not fit on the file system of the data.
pub(crate) const OTHER_PLACES: [&str; 3] = [HOME, "/var/lib", CONVENTIONAL_HOME];

/// Records a copy, if the host has the resource `owner`.
pub(crate) fn record(root: &Root, owner: &str, path: &str, operator: &str) -> Result<(), Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let Some(entry) = ledger.owners.get_mut(owner) else { return Ok(()) };
    // The user may have deleted earlier ones.
    entry.set_aside.retain(|earlier| root.at(earlier).exists());
    entry.set_aside.insert(path.to_owned());
    ledger.save(root)
}

/// The earlier contents of a data directory, newest first. Each is named after the directory and a
/// time, and is in `deleted` beside it, inside it, or where a recovery has found room for it.
pub(crate) fn list(root: &Root, data_path: &str) -> Vec<String> {
    let (parent, name) = data_path.rsplit_once('/').unwrap_or_default();
    // The name of another cluster's member can start with this one's.
    let is_own = |entry: &str| {
        let time = entry.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
        let date = time.and_then(|time| time.split_once('T')).map(|(date, _)| date);
        date.is_some_and(|date| date.len() == 8 && date.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let mut found = Vec::new();
    let places: BTreeSet<&str> = [parent, data_path].into_iter().chain(OTHER_PLACES).collect();
    for above in places {
        let kept = format!("{above}/{SET_ASIDE_DIRECTORY}");
        let names = Tree::open(&root.at(&kept)).and_then(|kept| kept.names()).unwrap_or_default();
        let names = names.into_iter().filter_map(|name| name.into_string().ok());
        found.extend(names.filter(|name| is_own(name)).map(|name| (name, kept.clone())));
    }
    found.sort();
    found.into_iter().rev().map(|(name, kept)| format!("{kept}/{name}")).collect()
}
