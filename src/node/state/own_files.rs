//! Checks and repairs the permissions of the helper's own files, which belong to no resource.
//!
//! After `chown -R deploy /opt`, for example, that user could replace the binary that timers run as
//! root. A stricter mode is accepted while the timers work with it.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt,
};

use crate::{
    failure::Failed,
    files::{atomic, record::root_ids, root::Root},
};

/// Each directory, the name prefixes of the helper's entries in it, and their most permissive mode.
/// Other tools may add metrics of their own.
const ENTRIES: [(&str, &[&str], u32); 11] = [
    ("/opt/etcd-node", &["cache"], 0o755),
    ("/opt/etcd-node/cache", &[""], 0o755),
    ("/opt/etcd-node/current", &["etcd-node"], 0o755),
    ("/etc/etcd-node", &["ledger.json"], 0o600),
    ("/etc/etcd-node", &["generation-"], 0o644),
    ("/var/lib/etcd-node", &["backups", "journal", "metrics"], 0o755),
    ("/var/lib/etcd-node", &["ledger.json", "log.jsonl"], 0o600),
    ("/var/lib/etcd-node", &["rehearsal"], 0o700),
    ("/var/lib/etcd-node/backups", &[""], 0o600),
    ("/var/lib/etcd-node/journal", &[""], 0o600),
    ("/var/lib/etcd-node/metrics", &["backup-", "certificates.", "helper.", "report."], 0o644),
];

/// The directories that hold all of them.
pub(super) const HOMES: [&str; 3] = ["/opt/etcd-node", super::ledger::HOME, "/etc/etcd-node"];

/// The paths with a wrong owner or mode, each with the right mode. Parents come first.
pub(crate) fn exposed(root: &Root) -> Vec<(String, u32)> {
    let mut paths = Vec::from(HOMES.map(|path| (path.to_owned(), 0o755)));
    for (directory, prefixes, mode) in ENTRIES {
        let entries = fs::read_dir(root.at(directory)).into_iter().flatten().flatten();
        let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
        // Temporary files start with a dot.
        let own = names.filter(|name| {
            !name.starts_with('.') && prefixes.iter().any(|prefix| name.starts_with(prefix))
        });
        paths.extend(own.map(|name| (format!("{directory}/{name}"), mode)));
    }
    paths.retain(|(path, mode)| {
        fs::symlink_metadata(root.at(path)).is_ok_and(|found| is_exposed(&found, *mode))
    });
    paths.sort();
    paths
}

fn is_exposed(found: &Metadata, mode: u32) -> bool {
    let actual = found.mode();
    let own = root_ids();
    // The sandbox of a timer lets root read everything, but not write or execute it.
    let needed = if found.is_dir() { 0o300 } else { mode & 0o100 };
    let others = if found.gid() == own.gid { 0o007 } else { 0o077 };
    let is_ours = found.is_file() || (found.is_dir() && mode & 0o100 != 0);
    is_ours && (found.uid() != own.uid || actual & others & !mode != 0 || needed & !actual != 0)
}

pub(crate) fn protect(root: &Root) -> Result<(), Failed> {
    exposed(root)
        .iter()
        .try_for_each(|(path, mode)| atomic::protect_file(&root.at(path), root_ids(), *mode))
}
