//! Remembers the copies that a recovery has found to be damaged.
//!
//! Listing a copy reads a few pages, so one damaged page shows only when a recovery reads them all.
//! Without a record, `doctor` would advise that copy again. A record lasts until the database file
//! changes or the host reboots.

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use formats::etcd::member::DATABASE;
use store::database::Database;

use crate::{
    failure::Failed,
    files::{atomic, bounded, root::Root},
    proto::failure::Kind,
};

/// It is separate from the helper's other files, which an abandoned recovery removes.
const DIRECTORY: &str = "/run/etcd-node-damaged";

const HINT: &str = "No data was replaced. Run `terraform-provider-etcd doctor`, which prints the \
                    steps for another copy.";

/// The damaged part of a data directory.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Database,
    Log,
}

/// The name identifies the database file even after its directory was moved aside.
fn place(root: &Root, data: &Path, part: Part) -> Option<PathBuf> {
    let file = fs::symlink_metadata(data.join(DATABASE)).ok()?;
    let part = match part {
        Part::Database => "database",
        Part::Log => "log",
    };
    let name = format!("{}-{}-{}.{}", file.dev(), file.ino(), file.mtime(), file.mtime_nsec());
    Some(root.at(&format!("{DIRECTORY}/{name}-{part}")))
}

/// Why a part of the data directory is known to be damaged.
pub(super) fn recorded(root: &Root, data: &Path, part: Part) -> Option<String> {
    bounded::text(&place(root, data, part)?)
}

fn record(root: &Root, data: &Path, part: Part, why: &str) {
    if let Some(place) = place(root, data, part) {
        // The error that the caller returns matters more.
        let _ =
            atomic::create_directories(&root.at(DIRECTORY)).and_then(|()| fs::write(place, why));
    }
}

/// Reads the whole database of a data directory that no member is using.
pub(in crate::etcd) fn verify(root: &Root, data: &Path) -> Result<(), Failed> {
    let path = data.join(DATABASE);
    let file = bounded::open(&path).map_err(|error| Failed::io("reading", &path, &error))?;
    Database::new(file).and_then(|database| database.verify()).map_err(|error: io::Error| {
        record(root, data, Part::Database, &error.to_string());
        let shown = path.display().to_string();
        let message = format!("{shown} cannot be read: {error}");
        Failed::new(Kind::ChecksumMismatch, shown, message).hint(HINT)
    })
}

/// Records that the log of a data directory cannot be applied, and returns the error.
pub(in crate::etcd) fn record_for_log(root: &Root, data: &Path, why: &str) -> Failed {
    record(root, data, Part::Log, why);
    let shown = data.display().to_string();
    let message = format!("the write-ahead log of {shown} cannot be applied: {why}");
    Failed::new(Kind::ChecksumMismatch, shown, message).hint(HINT)
}
