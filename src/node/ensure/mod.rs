//! Users, directories, files and links brought to the desired state, and entered in the ledger.
//!
//! All items are checked and entered before the first is touched, and confirmed when all are done: a
//! run that is killed in between is recognised as ours by the next one.

mod absent;
mod directory;
mod file;
mod link;
mod mount;
mod ownership;
mod port;
mod timer_helper;

use crate::{
    failure::Failed,
    files::root::Root,
    proto::{EnsureRequest, EnsureResponse, Item, Outcome, item::Item as Desired},
    state::{
        ledger::{Ledger, Standing},
        lock,
    },
    system::{account, unit},
};

pub(crate) use directory::{is_populated, make_parents, open_to_services, refuse_data_of_others};
pub(crate) use file::{DesiredFile, Tenure};
pub(crate) use link::{enter as enter_link, make as make_link, version as program_version};
pub(crate) use timer_helper::{CURRENT, version as timer_helper_version};

pub(crate) fn ensure(
    root: &Root,
    request: &EnsureRequest,
    operator: &str,
) -> Result<EnsureResponse, Failed> {
    let lock = lock::host(root, operator)?;
    let mut ledger = Ledger::load(root)?;
    let before = ledger.clone();
    ledger.owner_mut(&request.owner, &request.id)?;
    if request.claims_ports {
        port::claim(&mut ledger, &request.owner, &request.id, &request.ports)?;
    }
    for item in &request.items {
        enter(root, &mut ledger, &request.owner, item)?;
    }
    if let Some(manifest) = &request.manifest {
        manifest.clone_into(&mut ledger.owner_mut(&request.owner, &request.id)?.manifest);
    }
    if ledger != before {
        ledger.save(root)?;
    }
    let entered = ledger.clone();
    let mut outcomes = Vec::new();
    let mut units_changed = false;
    for item in &request.items {
        let outcome = apply(root, &mut ledger, &request.owner, item)?;
        units_changed |= outcome != Outcome::NotNeeded && is_unit(&entered, &request.owner, item);
        outcomes.push(outcome.into());
    }
    if ledger != entered {
        ledger.save(root)?;
    }
    // Without the lock, so that several resources share one reload.
    drop(lock);
    let is_reload = |item: &Item| matches!(item.item, Some(Desired::Reload(_)));
    if let Some(at) = request.items.iter().position(is_reload) {
        outcomes[at] = reload(&ledger, &request.owner, units_changed)?.into();
    }
    Ok(EnsureResponse { outcomes })
}

/// What an item is about, for the log.
pub(crate) fn label(item: &Item) -> &str {
    match &item.item {
        Some(Desired::User(user)) => &user.name,
        Some(Desired::Directory(directory)) => &directory.path,
        Some(Desired::File(file)) => &file.path,
        Some(Desired::Link(link)) => &link.path,
        Some(Desired::Absent(absent)) => &absent.path,
        Some(Desired::Owned(owned)) => &owned.path,
        Some(Desired::TimerHelper(_)) => CURRENT,
        Some(Desired::Reload(_)) => "systemd",
        None => "nothing",
    }
}

/// Whether a path is an owner's alone.
pub(crate) fn is_own(root: &Root, owner: &str, path: &str) -> Result<bool, Failed> {
    Ok(Ledger::load(root)?.standing(path, owner) == Standing::Own)
}

/// Puts one file of an owner in place, with everything that [`ensure`] does for it.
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
    file::enter(root, &mut ledger, owner, desired)?;
    if ledger != before {
        ledger.save(root)?;
    }
    let outcome = file::write(root, desired)?;
    let entered = ledger.clone();
    ledger.confirm(owner, desired.path);
    if ledger != entered {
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

/// Refuses what is not ours, and enters what is about to be.
fn enter(root: &Root, ledger: &mut Ledger, owner: &str, item: &Item) -> Result<(), Failed> {
    match &item.item {
        Some(Desired::User(user)) => account::enter(root, ledger, owner, user),
        Some(Desired::Directory(desired)) => directory::enter(root, ledger, owner, desired),
        Some(Desired::File(desired)) => file::enter(root, ledger, owner, &desired.into()),
        Some(Desired::Link(desired)) => link::enter(root, ledger, owner, desired).map(|_| ()),
        Some(Desired::Absent(desired)) => absent::check(root, ledger, owner, &desired.path),
        Some(Desired::Owned(desired)) => ownership::check(root, ledger, owner, desired),
        Some(Desired::TimerHelper(_) | Desired::Reload(_)) => Ok(()),
        None => Err(Failed::invalid(owner, "an item is empty")),
    }
}

fn apply(root: &Root, ledger: &mut Ledger, owner: &str, item: &Item) -> Result<Outcome, Failed> {
    match &item.item {
        Some(Desired::User(user)) => account::create(root, user),
        Some(Desired::Directory(desired)) => directory::make(root, ledger, desired),
        Some(Desired::File(desired)) => {
            let outcome = file::write(root, &desired.into())?;
            ledger.confirm(owner, &desired.path);
            Ok(outcome)
        }
        Some(Desired::Link(desired)) => {
            // A foreign one was not entered.
            match ledger.standing(&desired.path, owner) {
                Standing::Own | Standing::Shared => link::make(root, desired),
                Standing::Unknown | Standing::Other(_) => Ok(Outcome::NotNeeded),
            }
        }
        Some(Desired::TimerHelper(_)) => timer_helper::point(root),
        Some(Desired::Absent(desired)) => absent::remove(root, ledger, owner, &desired.path),
        Some(Desired::Owned(desired)) => ownership::give(root, desired),
        Some(Desired::Reload(_)) | None => Ok(Outcome::NotNeeded),
    }
}

/// A run that was killed before its reload left files that systemd has not read.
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
