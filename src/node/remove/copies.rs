//! Deletes or lists the copies that were moved aside (see [`crate::state::set_aside`]).

use std::collections::BTreeSet;

use super::data;
use crate::{
    failure::Failed,
    files::root::Root,
    state::{
        ledger::{ItemKind, Owner},
        set_aside,
    },
};

pub(super) fn delete_recorded(root: &Root, owner: &Owner) -> Result<(), Failed> {
    for path in &owner.set_aside {
        data::remove(root, path, true)?;
        let (above, _) = path.rsplit_once('/').unwrap_or_default();
        data::remove_if_empty(root, above)?;
    }
    Ok(())
}

/// All copies that have the name of one of the owner's data directories, or that it has recorded.
pub(super) fn list(root: &Root, owner: &Owner) -> BTreeSet<String> {
    let directories = owner.items.iter().filter(|(_, item)| item.kind == ItemKind::Data);
    let named = directories.flat_map(|(path, _)| set_aside::list(root, path));
    let recorded = owner.set_aside.iter().filter(|path| root.at(path).exists()).cloned();
    named.chain(recorded).collect()
}
