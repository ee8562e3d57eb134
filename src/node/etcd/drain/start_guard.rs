//! Keeps drained members stopped.
//!
//! A package upgrade restarts a client whose unit has `Wants=` on the local member. That would
//! start the member, and let a second host drain before this one has rebooted. A drop-in with a
//! condition that fails makes systemd skip the start without failing the client. A boot empties
//! `/run`.

use std::fs;

use formats::etcd::member::DRAIN_DROP_IN;

use crate::{
    failure::Failed,
    files::{atomic, record::root_ids, root::Root},
    system::unit,
};

const RUNTIME_UNITS: &str = "/run/systemd/system";

pub(super) fn install(root: &Root, units: &[String]) -> Result<(), Failed> {
    for unit in units {
        let directory = format!("{RUNTIME_UNITS}/{unit}.d");
        let path = format!("{directory}/{DRAIN_DROP_IN}");
        let place = root.at(&directory);
        atomic::create_directories(&place)
            .map_err(|error| Failed::io("creating", &place, &error))?;
        // The condition names its own file, so it passes once that is deleted, even before a
        // reload.
        let text = format!("# Written by etcd-node drain.\n[Unit]\nConditionPathExists=!{path}\n");
        atomic::write(&root.at(&path), text.as_bytes(), root_ids(), 0o644)?;
    }
    unit::reload()
}

/// Also removes the drop-ins of members that have left this host.
pub(super) fn remove(root: &Root) -> Result<(), Failed> {
    let place = root.at(RUNTIME_UNITS);
    let entries = fs::read_dir(&place).map_err(|error| Failed::io("listing", &place, &error))?;
    let paths = entries.flatten().map(|entry| entry.path().join(DRAIN_DROP_IN));
    let paths: Vec<_> = paths.filter(|path| path.exists()).collect();
    for path in &paths {
        fs::remove_file(path).map_err(|error| Failed::io("removing", path, &error))?;
    }
    if paths.is_empty() { Ok(()) } else { unit::reload() }
}
