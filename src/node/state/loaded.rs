//! Records which edited files a service has loaded.
//!
//! etcd and step-ca read their options and trusted roots only when they start. If an operator adds
//! a root, restarts the member and restores the file, the host looks untouched while that root's
//! clients can still write. So the units run `etcd-node record-start`, which notes the owner's
//! files that differ from the ledger. The planner decides which of them need a restart.
//!
//! A record is valid for one invocation of its unit. Without one, a file counts as loaded if it is
//! edited now and is older than the process.

use std::{collections::BTreeMap, fs, os::unix::fs::MetadataExt, path::PathBuf};

use formats::{
    etcd::member::may_have_read,
    pki::ca::{CONFIGURATION, INTERMEDIATE, ROOT},
};
use serde::{Deserialize, Serialize};

use super::ledger::{Ledger, SharedKind, holds_secret};
use crate::{
    failure::Failed,
    files::{bounded, record, root::Root},
    proto::UnitFact,
};

/// The records are stored under `/run`, which a boot empties and a full disk does not affect.
const DIRECTORY: &str = "/run/etcd-node-loaded";
const FORMAT: u32 = 1;

/// Longer content is neither a configuration nor a unit.
const MAX_CONTENT_BYTES: usize = 64 * 1024;

#[derive(Serialize, Deserialize)]
struct Record {
    format: u32,
    invocation: String,
    files: Files,
}

type Files = BTreeMap<String, Loaded>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Loaded {
    sha256: String,
    pub(crate) content: Option<String>,
}

impl Loaded {
    fn read(root: &Root, ledger: &Ledger, path: &str) -> Self {
        let bytes = bounded::read(&root.at(path)).map_or_default(|content| content.bytes);
        let sha256 = ledger.fingerprint(path, &bytes);
        let is_kept = bytes.len() <= MAX_CONTENT_BYTES && !holds_secret(path, &bytes);
        Self { sha256, content: is_kept.then(|| String::from_utf8(bytes).ok()).flatten() }
    }

    /// Whether the file should have other content. The ledger has no hashes of a CA's certificates,
    /// so their current content counts.
    fn is_edit(&self, root: &Root, ledger: &Ledger, path: &str) -> bool {
        match ledger.find(path, &[]) {
            Some((_, recorded, pending)) if !recorded.is_empty() => {
                recorded != self.sha256 && pending != Some(&self.sha256)
            }
            _ => Self::read(root, ledger, path).sha256 != self.sha256,
        }
    }
}

/// The files of a unit's owner whose content the ledger knows, except binaries.
fn hashed_files<'a>(ledger: &'a Ledger, unit: &str) -> Vec<&'a str> {
    let mut owners = ledger.owners.iter();
    let Some((name, owner)) = owners.find(|(name, _)| ledger.units(name).any(|own| own == unit))
    else {
        return Vec::new();
    };
    let is_binary = |path: &str| {
        let parent = path.rsplit_once('/').and_then(|(parent, _)| ledger.shared.get(parent));
        parent.is_some_and(|parent| parent.kind == SharedKind::Binaries)
    };
    let shared = ledger.shared.iter().filter(|(path, shared)| {
        shared.kind == SharedKind::File && shared.owners.contains(name) && !is_binary(path)
    });
    let own = owner.items.iter().filter(|(_, item)| !item.sha256.is_empty());
    own.map(|(path, _)| path.as_str()).chain(shared.map(|(path, _)| path.as_str())).collect()
}

/// Those of `paths` that exist and differ from the ledger.
pub(crate) fn edited(root: &Root, ledger: &Ledger, paths: &[&str]) -> Files {
    let present = paths.iter().filter(|path| root.at(path).exists());
    let files = present.map(|path| ((*path).to_owned(), Loaded::read(root, ledger, path)));
    files.filter(|(path, file)| file.is_edit(root, ledger, path)).collect()
}

fn place(root: &Root, unit: &str) -> PathBuf {
    root.at(&format!("{DIRECTORY}/{unit}.json"))
}

fn load(root: &Root, unit: &str, invocation: &str) -> Option<Files> {
    let record: Record = record::read(&place(root, unit), FORMAT).ok()??;
    (record.invocation == invocation).then_some(record.files)
}

fn save(root: &Root, unit: &str, invocation: &str, files: Files) -> Result<(), Failed> {
    let record = Record { format: FORMAT, invocation: invocation.to_owned(), files };
    record::write(&place(root, unit), &record)
}

/// Runs before a start or a reload. A reload may fail, so it keeps the earlier edits.
pub(crate) fn record_start(root: &Root, unit: &str, invocation: &str) -> Result<(), Failed> {
    let ledger = Ledger::current(root)?;
    let paths = hashed_files(&ledger, unit);
    if paths.is_empty() {
        return Ok(());
    }
    let mut files = load(root, unit, invocation).unwrap_or_default();
    files.extend(edited(root, &ledger, &paths));
    for directory in paths.iter().filter_map(|path| path.strip_suffix(CONFIGURATION)) {
        for path in [ROOT, INTERMEDIATE].map(|name| format!("{directory}{name}")) {
            let now = Loaded::read(root, &ledger, &path);
            // The process may now have either version, so no content matches until a restart.
            if files.get(&path).is_some_and(|earlier| earlier.sha256 != now.sha256) {
                files.insert(path, Loaded { sha256: String::new(), content: None });
            } else {
                files.insert(path, now);
            }
        }
    }
    save(root, unit, invocation, files)
}

/// The edits that a unit's main process has loaded.
pub(crate) fn edits(root: &Root, ledger: &Ledger, unit: &UnitFact) -> Files {
    if unit.main_pid == 0 {
        return Files::new();
    }
    let mut files = load(root, &unit.name, &unit.invocation_id).unwrap_or_else(|| {
        let mut files = edited(root, ledger, &hashed_files(ledger, &unit.name));
        files.retain(|path, _| {
            let found = fs::symlink_metadata(root.at(path));
            found.is_ok_and(|found| may_have_read(unit.active_since_ms, found.mtime() * 1000))
        });
        files
    });
    files.retain(|path, file| file.is_edit(root, ledger, path));
    files
}

/// Gives a running unit a record if it has none, before a repair destroys the evidence.
pub(crate) fn preserve(root: &Root, ledger: &Ledger, unit: &UnitFact) -> Result<(), Failed> {
    let files = edits(root, ledger, unit);
    if files.is_empty() || load(root, &unit.name, &unit.invocation_id).is_some() {
        return Ok(());
    }
    save(root, &unit.name, &unit.invocation_id, files)
}

/// Removes the record of a removed unit. Errors are ignored, because a leftover record never
/// matches a later invocation.
pub(crate) fn forget(root: &Root, unit: &str) {
    let _ = fs::remove_file(place(root, unit)).and_then(|()| fs::remove_dir(root.at(DIRECTORY)));
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn reads_the_record_of_every_release_whole() {
        let frozen = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures/loaded");
        for release in fs::read_dir(frozen).expect("the fixtures") {
            let path = release.expect("a fixture").path();
            let stored: serde_json::Value =
                serde_json::from_slice(&fs::read(&path).expect("a file")).expect("JSON");
            let read: Option<Record> = record::read(&path, FORMAT).expect("a valid record");
            assert_eq!(serde_json::to_value(read).expect("JSON"), stored);
        }
    }
}
