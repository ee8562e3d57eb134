//! Brings users, directories, files and links to the desired state, and records them in the ledger.
//!
//! All items are validated and recorded before the first is changed, and confirmed after the last.
//! If a run is killed in between, the next one still recognizes its files as managed.

mod absent;
mod backup_secrets;
mod directory;
mod file;
mod gateway;
mod label;
mod link;
mod mount;
mod ownership;
mod port;
pub(crate) mod revocation_copy;
mod revocations;
mod timer_helper;
mod token_key;

pub(crate) use directory::{
    check_not_unmanaged_data, create_parents, is_populated, secure_preexisting,
};
pub(crate) use file::{DesiredFile, Sharing};
pub(crate) use label::PathsToRelabel;
pub(crate) use link::{create as create_link, track as track_link, version as binary_version};
pub(crate) use mount::{check_mounted, mount_point};
pub(crate) use revocations::restore_crl;
pub(crate) use timer_helper::{
    CURRENT, describe as describe_timer_helper, version as timer_helper_version,
};
pub(crate) use token_key::seal as seal_token_key;

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{EnsureRequest, EnsureResponse, Item, Outcome, item::Item as Desired},
    state::{
        ledger::{Ledger, Ownership},
        loaded, lock,
    },
    system::{account, unit},
};

pub(crate) fn ensure(
    root: &Root,
    request: &EnsureRequest,
    operator: &str,
) -> Result<EnsureResponse, Failed> {
    let lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let before = ledger.clone();
    let entry = ledger.owner_mut(&request.owner, &request.id)?;
    entry.changed_ms = entry.changed_ms.max(request.now_ms);
    if request.claims_ports {
        port::claim(&mut ledger, &request.owner, &request.id, &request.ports)?;
    }
    let expanded = request.items.iter().map(|item| match &item.item {
        Some(Desired::Revocations(list)) => revocations::expand(root, list),
        Some(Desired::TokenKey(key)) => token_key::expand(key),
        Some(Desired::BackupSecrets(secrets)) => backup_secrets::expand(root, secrets),
        _ => gateway::expand(root, item),
    });
    let expanded = expanded.collect::<Result<Vec<_>, _>>()?;
    preserve_loaded(root, &before, &expanded.iter().flatten().map(label).collect::<Vec<_>>());
    for item in expanded.iter().flatten() {
        track(root, &mut ledger, &request.owner, item)?;
    }
    if let Some(manifest) = &request.manifest {
        manifest.clone_into(&mut ledger.owner_mut(&request.owner, &request.id)?.manifest);
    }
    if ledger != before {
        ledger.save(root)?;
    }
    let recorded = ledger.clone();
    let mut outcomes = Vec::new();
    let mut units_changed = false;
    let mut written = PathsToRelabel::missing(root, expanded.iter().flatten().map(label));
    for (item, parts) in request.items.iter().zip(&expanded) {
        let mut outcome = Outcome::NotNeeded;
        for part in parts {
            // A retry finds the earlier paths in place, and would not label them.
            let applied = apply(root, &mut ledger, &request.owner, part)
                .inspect_err(|_| written.relabel(root))?;
            if applied != Outcome::NotNeeded {
                outcome = applied;
            }
            if applied == Outcome::Updated
                && matches!(part.item, Some(Desired::File(_) | Desired::Link(_)))
            {
                written.add(label(part));
            }
        }
        units_changed |= outcome != Outcome::NotNeeded && is_unit(&recorded, &request.owner, item);
        outcomes.push(outcome.into());
    }
    written.relabel(root);
    if ledger != recorded {
        ledger.save(root)?;
    }
    revocation_copy::update(root, &ledger, &request.owner);
    // Release the lock first, so that several resources can share one reload.
    drop(lock);
    let is_reload = |item: &Item| matches!(item.item, Some(Desired::Reload(_)));
    if let Some(at) = request.items.iter().position(is_reload) {
        outcomes[at] = reload(&ledger, &request.owner, units_changed)?.into();
    }
    Ok(EnsureResponse { outcomes })
}

/// Before edited files are repaired, records which services have loaded them. That includes the
/// services of other owners, which share the trusted roots. A failure must not block the repair.
fn preserve_loaded(root: &Root, ledger: &Ledger, paths: &[&str]) {
    let is_hashed =
        |path: &&str| ledger.find(path, &[]).is_some_and(|(_, hash, _)| !hash.is_empty());
    let paths: Vec<&str> = paths.iter().copied().filter(is_hashed).collect();
    if loaded::edited(root, ledger, &paths).is_empty() {
        return;
    }
    let units = ledger.owners.keys().flat_map(|owner| ledger.units(owner)).map(str::to_owned);
    for unit in unit::facts(&units.collect::<Vec<_>>()).into_iter().flatten() {
        let _ = loaded::preserve(root, ledger, &unit);
    }
}

/// The item's name in the audit log.
pub(crate) fn label(item: &Item) -> &str {
    match &item.item {
        Some(Desired::User(user)) => &user.name,
        Some(Desired::Directory(directory)) => &directory.path,
        Some(Desired::File(file)) => &file.path,
        Some(Desired::Link(link)) => &link.path,
        Some(Desired::Absent(absent)) => &absent.path,
        Some(Desired::Owned(owned)) => &owned.path,
        Some(Desired::GatewayTrust(trust)) => &trust.anchors_path,
        Some(Desired::TokenKey(key)) => &key.path,
        Some(Desired::BackupSecrets(secrets)) => &secrets.path,
        Some(Desired::Revocations(_)) => "revocation list",
        Some(Desired::TimerHelper(_)) => CURRENT,
        Some(Desired::Reload(_)) => "systemd",
        None => "nothing",
    }
}

/// Whether `owner` is the sole owner of `path`.
pub(crate) fn is_own(root: &Root, owner: &str, path: &str) -> Result<bool, Failed> {
    Ok(Ledger::load(root)?.ownership(path, owner) == Ownership::Own)
}

/// Like [`ensure`], for a single file.
pub(crate) fn one_file(
    root: &Root,
    owner: &str,
    id: &str,
    desired: &DesiredFile<'_>,
    operator: &str,
) -> Result<Outcome, Failed> {
    let _lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let before = ledger.clone();
    ledger.owner_mut(owner, id)?;
    file::track(root, &mut ledger, owner, desired)?;
    if ledger != before {
        ledger.save(root)?;
    }
    let outcome = file::write(root, desired)?;
    let recorded = ledger.clone();
    ledger.confirm(owner, desired.path);
    if ledger != recorded {
        ledger.save(root)?;
    }
    Ok(outcome)
}

fn is_unit(ledger: &Ledger, owner: &str, item: &Item) -> bool {
    match &item.item {
        Some(Desired::File(file)) => file.unit,
        Some(Desired::Absent(absent)) => {
            let name = absent.path.rsplit('/').next();
            ledger.units(owner).any(|unit| Some(unit) == name)
        }
        _ => false,
    }
}

/// Checks that an item conflicts with nothing, and records it in the ledger.
fn track(root: &Root, ledger: &mut Ledger, owner: &str, item: &Item) -> Result<(), Failed> {
    match &item.item {
        Some(Desired::User(user)) => account::track(root, ledger, owner, user),
        Some(Desired::Directory(desired)) => directory::track(root, ledger, owner, desired),
        Some(Desired::File(desired)) => file::track(root, ledger, owner, &desired.into()),
        Some(Desired::Link(desired)) => link::track(root, ledger, owner, desired).map(|_| ()),
        Some(Desired::Absent(desired)) => absent::check(root, ledger, owner, &desired.path),
        Some(Desired::Owned(desired)) => ownership::check(root, ledger, owner, desired),
        Some(
            Desired::TimerHelper(_)
            | Desired::Reload(_)
            | Desired::GatewayTrust(_)
            | Desired::TokenKey(_)
            | Desired::BackupSecrets(_)
            | Desired::Revocations(_),
        ) => Ok(()),
        None => Err(Failed::invalid(owner, "the request contains an empty item")),
    }
}

fn apply(root: &Root, ledger: &mut Ledger, owner: &str, item: &Item) -> Result<Outcome, Failed> {
    match &item.item {
        Some(Desired::User(user)) => account::create(root, user),
        Some(Desired::Directory(desired)) => directory::create(root, ledger, desired),
        Some(Desired::File(desired)) => {
            let outcome = file::write(root, &desired.into())?;
            ledger.confirm(owner, &desired.path);
            Ok(outcome)
        }
        Some(Desired::Link(desired)) => {
            // An unmanaged link was skipped and is not in the ledger.
            match ledger.ownership(&desired.path, owner) {
                Ownership::Own | Ownership::Shared => link::create(root, desired),
                Ownership::Unknown | Ownership::Other(_) => Ok(Outcome::NotNeeded),
            }
        }
        Some(Desired::TimerHelper(_)) => timer_helper::install(root, ledger),
        Some(Desired::Absent(desired)) => absent::remove(root, ledger, owner, &desired.path),
        Some(Desired::Owned(desired)) => ownership::chown(root, desired),
        Some(
            Desired::Reload(_)
            | Desired::GatewayTrust(_)
            | Desired::TokenKey(_)
            | Desired::BackupSecrets(_)
            | Desired::Revocations(_),
        )
        | None => Ok(Outcome::NotNeeded),
    }
}

/// Reloads systemd if a unit file changed, or if an earlier run was killed before its reload.
fn reload(ledger: &Ledger, owner: &str, units_changed: bool) -> Result<Outcome, Failed> {
    if !units_changed {
        let units: Vec<String> = ledger.units(owner).map(str::to_owned).collect();
        if !unit::facts(&units)?.iter().any(|fact| fact.needs_reload) {
            return Ok(Outcome::NotNeeded);
        }
    }
    unit::reload()?;
    Ok(Outcome::Updated)
}

#[cfg(test)]
pub(crate) mod tests;
