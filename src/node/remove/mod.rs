//! Removes an owner's items, and uninstalls the helper with the last owner.
//!
//! The owner's own items are removed first, without the host lock. Shared items follow under the
//! lock, and the ledger entry comes last, so an interrupted removal can simply be repeated.

mod copies;
mod data;
mod leave;

use std::{fs, io, os::unix::fs::lchown, path::Path, time::Duration};

use crate::{
    backup, ensure,
    failure::Failed,
    files::{
        atomic, record,
        root::{Root, parents},
    },
    pki::renew,
    proto::{
        Outcome, RemoveRequest, RemoveResponse, UnitFact, control_unit_request::Verb, failure::Kind,
    },
    state::{
        journal,
        ledger::{ItemKind, Ledger, Owner, SharedKind, check_owner, has_extension},
        loaded, lock,
        uninstall::remove_helper_if_unused,
    },
    system::{account, unit},
};

pub(crate) use data::set_aside;
pub(crate) use leave::leave;

/// A member's `TimeoutStopSec` is 90 s.
const STOP_TIMEOUT: Duration = Duration::from_mins(2);

/// How long a server that is being removed may take to exit before it is killed. A leader whose
/// peers are also stopping would wait 7 s for a successor (`TransferLeadership` in
/// `etcdserver/server.go`). It accepts no requests meanwhile, and commits earlier ones within 100
/// ms (`backend-batch-interval`).
const KILL_AFTER: Duration = Duration::from_secs(1);

/// Where systemd records the last run of timers with `Persistent=`.
const STAMPS: &str = "/var/lib/systemd/timers";

pub(crate) fn remove(
    root: &Root,
    request: &RemoveRequest,
    operator: &str,
) -> Result<RemoveResponse, Failed> {
    check_owner(&request.owner)?;
    let ledger = Ledger::load(root)?;
    let Some(owner) = ledger.owners.get(&request.owner) else {
        let outcome = journal::clear(root, &request.owner, &request.id)?;
        let _lock = lock::host(root, operator)?;
        let host_clean = remove_helper_if_unused(root, &Ledger::load(root)?)?;
        return Ok(RemoveResponse { outcome: outcome.into(), kept: Vec::new(), host_clean });
    };
    if !request.id.is_empty() && owner.id != request.id {
        return Err(Failed::new(
            Kind::Conflict,
            &request.owner,
            format!("{} on this host has a different ID: {}", request.owner, owner.id),
        ));
    }
    let units: Vec<String> = ledger.units(&request.owner).map(str::to_owned).collect();
    stop_units(root, owner, units, request.delete_data)?;
    let kept = remove_items(root, owner, request)?;
    backup::forget(root, &request.owner)?;
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    release_shared(root, &mut ledger, &request.owner)?;
    ledger.owners.remove(&request.owner);
    ledger.save(root)?;
    renew::metrics::forget(root, &ledger);
    journal::clear(root, &request.owner, "")?;
    let host_clean = remove_helper_if_unused(root, &ledger)?;
    Ok(RemoveResponse { outcome: Outcome::Updated.into(), kept, host_clean })
}

/// Stops, disables and deletes the owner's own units. Shared units are removed with their last
/// owner.
fn stop_units(
    root: &Root,
    owner: &Owner,
    mut units: Vec<String>,
    is_data_deleted: bool,
) -> Result<(), Failed> {
    let paths: Vec<&String> = owner
        .items
        .iter()
        .filter(|(_, item)| item.kind == ItemKind::Unit)
        .map(|(path, _)| path)
        .collect();
    units.retain(|unit| paths.iter().any(|path| path.rsplit('/').next() == Some(unit)));
    if units.is_empty() {
        return Ok(());
    }

    // Every systemctl call reloads its units, and every daemon-reload all units, so batch them into
    // one call each.
    let facts = unit::facts(&units)?;
    let names_where = |is_selected: fn(&UnitFact) -> bool| -> Vec<String> {
        let selected = facts.iter().filter(|fact| is_selected(fact));
        selected.map(|fact| fact.name.clone()).collect()
    };
    unit::disable(&names_where(|fact| unit::file_state(fact).is_enabled_now()))?;
    // Include inactive services, because a timer may be about to start one. Stop timers first for
    // the same reason.
    let mut known = names_where(|fact| unit::is_loaded(fact) || unit::needs_stop(fact));
    known.sort_by_key(|name| has_extension(name, "service"));
    let is_server = !owner.ports.is_empty();
    let timeout = if is_server || is_data_deleted { KILL_AFTER } else { STOP_TIMEOUT };
    // Queue the jobs first, so that a busy systemd does not use up the timeout.
    unit::for_all(&["stop", "--no-block"], &known, STOP_TIMEOUT)?;
    known.retain(|name| has_extension(name, "service"));
    if unit::for_all(&["stop"], &known, timeout).is_err() {
        kill(&known)?;
    }
    for path in paths {
        remove_file(&root.at(path))?;
        remove_wants(root, path);
    }
    for unit in &units {
        loaded::forget(root, unit);
    }
    for timer in units.iter().filter(|name| has_extension(name, "timer")) {
        remove_file(&root.at(&format!("{STAMPS}/stamp-{timer}")))?;
    }
    unit::reload()?;
    // Ignore errors: only failed units have a state to reset.
    let _ = unit::for_all(&["reset-failed"], &units, STOP_TIMEOUT);
    Ok(())
}

/// Kills the units that are still running. A service can extend its stop timeout indefinitely.
fn kill(units: &[String]) -> Result<(), Failed> {
    for fact in unit::facts(units)?.into_iter().filter(unit::needs_stop) {
        let name = [fact.name];
        // This fails if the unit has exited in the meantime.
        let _ = unit::for_all(&["kill", "--signal=KILL"], &name, STOP_TIMEOUT);
        unit::apply_verb(&name[0], Verb::Stop, false, STOP_TIMEOUT)?;
    }
    Ok(())
}

/// Removes the links to a unit whose file was deleted manually before it was disabled.
fn remove_wants(root: &Root, unit_path: &str) {
    let Some((directory, name)) = unit_path.rsplit_once('/') else {
        return;
    };
    for entry in fs::read_dir(root.at(directory)).into_iter().flatten().flatten() {
        let link = entry.path().join(name);
        let is_wants =
            entry.path().extension().is_some_and(|end| end == "wants" || end == "requires");
        if is_wants && fs::read_link(&link).is_ok_and(|target| target == Path::new(unit_path)) {
            let _ = fs::remove_file(&link);
            // Also remove the directory if systemd created it only for this link.
            let _ = fs::remove_dir(entry.path());
        }
    }
}

fn remove_items(
    root: &Root,
    owner: &Owner,
    request: &RemoveRequest,
) -> Result<Vec<String>, Failed> {
    let is_data = |parent: &&str| {
        let item = owner.items.get(*parent);
        item.is_some_and(|item| item.kind == ItemKind::Data)
    };
    for (path, item) in &owner.items {
        if matches!(item.kind, ItemKind::Directory | ItemKind::Data) {
            continue;
        }
        match parents(path).find(is_data) {
            None => remove_file(&root.at(path))?,
            // Files in a data directory are kept or deleted with it, except for keys, which are
            // always deleted.
            Some(data) if item.kind == ItemKind::Key => data::remove_file(root, data, path)?,
            Some(_) => {}
        }
    }
    if request.delete_data {
        copies::delete_recorded(root, owner)?;
    }
    // Deepest first, for nested directories.
    for (path, item) in owner.items.iter().rev() {
        let place = root.at(path);
        match item.kind {
            ItemKind::Data if !request.delete_data => {
                let moved_to = set_aside(root, path, item.is_created, request.now_ms)?;
                if moved_to.is_none() && item.is_created {
                    data::remove_if_empty(root, path)?;
                }
                chown_to_root(&place)?;
            }
            ItemKind::Data => {
                data::remove_data(root, path, item.is_created)?;
                chown_to_root(&place)?;
            }
            ItemKind::Directory => {
                data::remove(root, path, item.is_created)?;
                chown_to_root(&place)?;
            }
            ItemKind::File | ItemKind::Unit | ItemKind::Key | ItemKind::Link => {}
        }
    }
    Ok(copies::list(root, owner).into_iter().collect())
}

fn release_shared(root: &Root, ledger: &mut Ledger, owner: &str) -> Result<(), Failed> {
    let mut unused = Vec::new();
    for (key, shared) in &mut ledger.shared {
        if shared.owners.remove(owner) && shared.owners.is_empty() {
            let order = (account::is_group(key), std::cmp::Reverse(key.len()));
            unused.push((shared.kind, order, key.clone()));
        }
    }
    // Units, links and files first, then their directories from the deepest up, and users last.
    unused.sort();
    let mut units_changed = false;
    for (_, _, key) in unused {
        let Some(shared) = ledger.shared.remove(&key).filter(|shared| shared.is_created) else {
            continue;
        };
        let place = root.at(&key);
        match shared.kind {
            SharedKind::Unit => {
                let name = key.rsplit('/').next().unwrap_or_default();
                unit::apply_verb(name, Verb::Disable, false, STOP_TIMEOUT)?;
                unit::apply_verb(name, Verb::Stop, false, STOP_TIMEOUT)?;
                remove_file(&place)?;
                units_changed = true;
            }
            // Another tool has installed its own binary over the link.
            SharedKind::Link if place.exists() && !place.is_symlink() => {}
            SharedKind::Link | SharedKind::File => remove_file(&place)?,
            SharedKind::Binaries | SharedKind::Directory => remove_shared_directory(&place)?,
            SharedKind::User => account::remove(root, ledger, &key)?,
        }
    }
    repair_links(root, ledger)?;
    if units_changed { unit::reload() } else { Ok(()) }
}

/// Repoints shared links such as /opt/bin/etcdctl whose target was removed to the newest remaining
/// version.
fn repair_links(root: &Root, ledger: &Ledger) -> Result<(), Failed> {
    let of_kind = |kind| {
        let shared = ledger.shared.iter();
        shared.filter(move |(_, shared)| shared.kind == kind).map(|(path, _)| path)
    };
    for path in of_kind(SharedKind::Link) {
        let place = root.at(path);
        let Ok(target) = fs::read_link(&place) else {
            continue;
        };
        let exists = root.at(&target.to_string_lossy()).exists();
        let (Some(name), Some(home)) = (target.file_name(), target.ancestors().nth(2)) else {
            continue;
        };
        let others =
            of_kind(SharedKind::Binaries).filter(|other| Path::new(other).parent() == Some(home));
        let newest = others
            .map(|other| Path::new(other).join(name))
            .filter(|binary| root.at(&binary.to_string_lossy()).exists())
            .max_by_key(|binary| ensure::binary_version(binary));
        if !exists && let Some(binary) = newest {
            atomic::link(&place, &binary.to_string_lossy())?;
        }
    }
    Ok(())
}

/// Makes root the owner of a directory that is kept. Its user may be deleted, and the UID reused.
fn chown_to_root(path: &Path) -> Result<(), Failed> {
    let root = record::root_ids();
    match lchown(path, Some(root.uid), Some(root.gid)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("changing the owner of", path, &error))
        }
        _ => Ok(()),
    }
}

/// Removes a shared directory, unless it is a mount point or not empty, for example because it
/// contains kept data.
fn remove_shared_directory(path: &Path) -> Result<(), Failed> {
    match fs::remove_dir(path) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::ResourceBusy
            ) =>
        {
            chown_to_root(path)
        }
        // An operator moved the directory to another disk and left a symbolic link, which is
        // unmanaged.
        Err(_) if path.is_symlink() => Ok(()),
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("removing", path, &error))
        }
        _ => Ok(()),
    }
}

fn remove_file(path: &Path) -> Result<(), Failed> {
    atomic::sweep(path);
    match atomic::remove(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("removing", path, &error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
