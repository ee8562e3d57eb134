//! Undoes what was made for an owner, and for the host when the last owner goes.
//!
//! The owner's own things go first and without a lock, the shared ones under it, the entry in the
//! ledger last: a run that is cut off is done again from the start.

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
    proto::{
        Outcome, RemoveRequest, RemoveResponse, UnitFact, control_unit_request::Verb, failure::Kind,
    },
    state::{
        journal,
        ledger::{ItemKind, Ledger, Owner, SharedKind, check_owner, has_extension},
        lock,
        uninstall::leave_if_last,
    },
    system::{account, unit},
};

pub(crate) use data::set_aside;
pub use leave::leave;

/// `TimeoutStopSec` of members is 90 s.
const STOP: Duration = Duration::from_mins(2);

/// How long a server that is removed may take to end. A leader whose peers stop too would wait 7 s for a successor
/// (`TransferLeadership`, `etcdserver/server.go`). It takes no requests meanwhile, and commits
/// those before to its database within 100 ms (`backend-batch-interval`).
const GRACE: Duration = Duration::from_secs(1);

/// Where systemd remembers when a timer with `Persistent=` ran last.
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
        let host_clean = leave_if_last(root, &Ledger::load(root)?)?;
        return Ok(RemoveResponse {
            outcome: outcome.into(),
            kept: Vec::new(),
            host_clean,
        });
    };
    if !request.id.is_empty() && owner.id != request.id {
        return Err(Failed::new(
            Kind::Conflict,
            &request.owner,
            format!(
                "{} on this host was made under the id {}",
                request.owner, owner.id
            ),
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
    journal::clear(root, &request.owner, "")?;
    let host_clean = leave_if_last(root, &ledger)?;
    Ok(RemoveResponse {
        outcome: Outcome::Updated.into(),
        kept,
        host_clean,
    })
}

/// Stops and disables, and makes systemd forget. Shared units go with their last user.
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
    units.retain(|unit| {
        paths
            .iter()
            .any(|path| path.rsplit('/').next() == Some(unit))
    });
    if units.is_empty() {
        return Ok(());
    }

    // Each call of systemctl loads the units anew, and each reload all of the host's: so one call for all, and one reload.
    let facts = unit::facts(&units)?;
    let those = |is_meant: fn(&UnitFact) -> bool| -> Vec<String> {
        let meant = facts.iter().filter(|fact| is_meant(fact));
        meant.map(|fact| fact.name.clone()).collect()
    };
    unit::disable(&those(|fact| fact.unit_file_state.starts_with("enabled")))?;
    // Also those that are down: a timer may just start one. So timers go first.
    let mut known = those(|fact| fact.load_state == "loaded" || unit::is_up(fact));
    known.sort_by_key(|name| has_extension(name, "service"));
    let is_server = !owner.ports.is_empty();
    let patience = if is_server || is_data_deleted {
        GRACE
    } else {
        STOP
    };
    // The time counts from when systemd has taken the jobs, however busy it is.
    unit::for_all(&["stop", "--no-block"], &known, STOP)?;
    known.retain(|name| has_extension(name, "service"));
    if unit::for_all(&["stop"], &known, patience).is_err() {
        kill(&known)?;
    }
    for path in paths {
        remove_file(&root.at(path))?;
        remove_wants(root, path);
    }
    for timer in units.iter().filter(|name| has_extension(name, "timer")) {
        remove_file(&root.at(&format!("{STAMPS}/stamp-{timer}")))?;
    }
    unit::reload()?;
    // Only units that failed have something to forget.
    let _ = unit::for_all(&["reset-failed"], &units, STOP);
    Ok(())
}

/// Ends what is still up. A service can ask systemd for more time again and again.
fn kill(units: &[String]) -> Result<(), Failed> {
    for fact in unit::facts(units)?.into_iter().filter(unit::is_up) {
        let name = [fact.name];
        // One that runs no more needs no signal.
        let _ = unit::for_all(&["kill", "--signal=KILL"], &name, STOP);
        unit::order(&name[0], Verb::Stop, false, STOP)?;
    }
    Ok(())
}

/// Links to a unit whose file a person removed before it was disabled.
fn remove_wants(root: &Root, unit_path: &str) {
    let Some((directory, name)) = unit_path.rsplit_once('/') else {
        return;
    };
    for entry in fs::read_dir(root.at(directory))
        .into_iter()
        .flatten()
        .flatten()
    {
        let link = entry.path().join(name);
        let is_wants = entry
            .path()
            .extension()
            .is_some_and(|end| end == "wants" || end == "requires");
        if is_wants && fs::read_link(&link).is_ok_and(|target| target == Path::new(unit_path)) {
            let _ = fs::remove_file(&link);
            // One that systemd made for this link alone.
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
            // What lies in a data directory is kept or goes with it; keys never stay.
            Some(data) if item.kind == ItemKind::Key => data::remove_file(root, data, path)?,
            Some(_) => {}
        }
    }
    let mut kept = Vec::new();
    // Deepest first: a directory in a directory.
    for (path, item) in owner.items.iter().rev() {
        let place = root.at(path);
        match item.kind {
            ItemKind::Data if !request.delete_data => {
                match set_aside(root, path, item.made, request.now_ms)? {
                    Some(place) => kept.push(place),
                    None if item.made => data::remove_if_empty(root, path)?,
                    None => {}
                }
                disown(&place)?;
            }
            ItemKind::Data | ItemKind::Directory => {
                data::remove(root, path, item.made)?;
                disown(&place)?;
            }
            ItemKind::File | ItemKind::Unit | ItemKind::Key | ItemKind::Link => {}
        }
    }
    kept.sort();
    Ok(kept)
}

fn release_shared(root: &Root, ledger: &mut Ledger, owner: &str) -> Result<(), Failed> {
    let mut unused = Vec::new();
    for (key, shared) in &mut ledger.shared {
        if shared.owners.remove(owner) && shared.owners.is_empty() {
            let order = (account::is_group(key), std::cmp::Reverse(key.len()));
            unused.push((shared.kind, order, key.clone()));
        }
    }
    // Units, links and files before the directories that hold them, the deepest first; users last.
    unused.sort();
    let mut units_changed = false;
    for (_, _, key) in unused {
        let Some(shared) = ledger.shared.remove(&key).filter(|shared| shared.made) else {
            continue;
        };
        let place = root.at(&key);
        match shared.kind {
            SharedKind::Unit => {
                let name = key.rsplit('/').next().unwrap_or_default();
                unit::order(name, Verb::Disable, false, STOP)?;
                unit::order(name, Verb::Stop, false, STOP)?;
                remove_file(&place)?;
                units_changed = true;
            }
            SharedKind::Link | SharedKind::File => remove_file(&place)?,
            SharedKind::Programs | SharedKind::Directory => leave_directory(&place)?,
            SharedKind::User => account::remove(root, ledger, &key)?,
        }
    }
    mend_links(root, ledger)?;
    if units_changed {
        unit::reload()
    } else {
        Ok(())
    }
}

/// Links that others use too, such as /opt/bin/etcdctl, and that led to programs which are gone: they
/// lead to the same program of the newest version that is still there.
fn mend_links(root: &Root, ledger: &Ledger) -> Result<(), Failed> {
    let of_kind = |kind| {
        let shared = ledger.shared.iter();
        shared
            .filter(move |(_, shared)| shared.kind == kind)
            .map(|(path, _)| path)
    };
    for path in of_kind(SharedKind::Link) {
        let place = root.at(path);
        let Ok(target) = fs::read_link(&place) else {
            continue;
        };
        let is_there = root.at(&target.to_string_lossy()).exists();
        let (Some(name), Some(home)) = (target.file_name(), target.ancestors().nth(2)) else {
            continue;
        };
        let others =
            of_kind(SharedKind::Programs).filter(|other| Path::new(other).parent() == Some(home));
        let newest = others
            .map(|other| Path::new(other).join(name))
            .filter(|program| root.at(&program.to_string_lossy()).exists())
            .max_by_key(|program| ensure::program_version(program));
        if let (false, Some(program)) = (is_there, newest) {
            atomic::link(&place, &program.to_string_lossy())?;
        }
    }
    Ok(())
}

/// Gives a directory that stays to root: its user may go, and another user get that user's number.
fn disown(path: &Path) -> Result<(), Failed> {
    let root = record::root_ids();
    match lchown(path, Some(root.uid), Some(root.gid)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("changing the owner of", path, &error))
        }
        _ => Ok(()),
    }
}

/// One that holds something by now, such as data that is kept, or is a mount, stays.
fn leave_directory(path: &Path) -> Result<(), Failed> {
    match fs::remove_dir(path) {
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::ResourceBusy
            ) =>
        {
            disown(path)
        }
        // An operator moved the directory to another disk and left a symlink, which is theirs.
        Err(_) if path.is_symlink() => Ok(()),
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("removing", path, &error))
        }
        _ => Ok(()),
    }
}

fn remove_file(path: &Path) -> Result<(), Failed> {
    atomic::sweep(path);
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failed::io("removing", path, &error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
