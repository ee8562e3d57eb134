//! Removes the files that a backup schedule wrote on this host.

use std::fs;

use formats::backup::{delta::progress_file, log_file, metrics_file, record_file};

use super::rehearse;
use crate::{failure::Failed, files::root::Root, state::ledger::schedule_of};

/// Removes the log, status and metrics of `owner`, if it is a backup schedule.
pub(crate) fn forget(root: &Root, owner: &str) -> Result<(), Failed> {
    let Some(name) = schedule_of(owner) else { return Ok(()) };
    rehearse::clean_up(root, &name);
    let log = log_file(&name);
    for path in
        [record_file(&name), progress_file(&name), metrics_file(&name), format!("{log}.1"), log]
    {
        let place = root.at(&path);
        match fs::remove_file(&place) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                return Err(Failed::io("removing", &place, &error));
            }
            _ => {}
        }
    }
    Ok(())
}
