//! The helper's JSON files. Each has a format number, and newer formats are rejected.

use std::{io, os::unix::fs::MetadataExt, path::Path};

use formats::metrics::Gauges;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{atomic, bounded, ownership::Ids, root::Root};
use crate::{failure::Failed, proto::failure::Kind};

/// The IDs that own the helper's files: root on a host, and the current user in a test.
pub(crate) fn root_ids() -> Ids {
    Ids { uid: rustix::process::geteuid().as_raw(), gid: rustix::process::getegid().as_raw() }
}

/// The fields that all of these files have.
#[derive(Deserialize)]
struct Header {
    format: u32,
    #[serde(default)]
    written_by: String,
}

/// Reads a file whose format is at most `known`. Returns `None` if it does not exist.
pub(crate) fn read<T: DeserializeOwned>(path: &Path, known: u32) -> Result<Option<T>, Failed> {
    let text = match input::read(path, input::TEXT_FILE_BYTES) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Failed::io("reading", path, &error)),
    };
    let shown = path.display().to_string();
    let broken = |error: serde_json::Error| {
        let message = format!("{shown} cannot be parsed: {error}");
        Failed::new(Kind::BrokenFile, &shown, message)
            .hint("Restore it from a backup of the host. Nothing was changed.")
    };
    let header: Header = serde_json::from_slice(&text).map_err(broken)?;
    if header.format > known {
        let by = if header.written_by.is_empty() { "a newer version" } else { &header.written_by };
        return Err(Failed::new(
            Kind::NewerFormat,
            &shown,
            format!("{shown} has the unsupported format {} and was written by {by}", header.format),
        )
        .hint(format!("Upgrade the provider to {by} or later."))
        .output(&header.written_by));
    }
    serde_json::from_slice(&text).map(Some).map_err(broken)
}

/// Atomically writes a file of metrics, which `node_exporter` must be able to read.
pub(crate) fn write_metrics(root: &Root, path: &str, gauges: &Gauges) -> Result<(), Failed> {
    let is_current = |file: bounded::Content| {
        file.bytes == gauges.to_string().as_bytes() && file.found.mode() & 0o777 == 0o644
    };
    if bounded::read(&root.at(path)).is_ok_and(is_current) {
        return Ok(());
    }
    let path = root.at(path);
    if let Some(directory) = path.parent() {
        atomic::create_directories(directory)
            .map_err(|error| Failed::io("creating", directory, &error))?;
    }
    atomic::write(&path, gauges.to_string().as_bytes(), root_ids(), 0o644)
}

/// Atomically writes a file that only root can read.
pub(crate) fn write<T: Serialize>(path: &Path, value: &T) -> Result<(), Failed> {
    let mut text = serde_json::to_vec_pretty(value).expect("plain data serializes to JSON");
    text.push(b'\n');
    if let Some(directory) = path.parent() {
        atomic::create_directories(directory)
            .map_err(|error| Failed::io("creating", directory, &error))?;
    }
    atomic::write(path, &text, root_ids(), 0o600)
}

/// Written into each file, so that an older helper can name the version that it needs.
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The output of `etcd-node --version`. Other helper versions parse the second word, and the
/// provider's build script searches the binary for the source digest.
pub(crate) const VERSION_LINE: &str =
    concat!("etcd-node ", env!("CARGO_PKG_VERSION"), " (", env!("ETCD_NODE_SOURCES"), ")\n");

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        format: u32,
        written_by: String,
    }

    #[test]
    fn rejects_a_newer_format_and_names_its_version() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("sub/sample.json");
        assert_eq!(read::<Sample>(&path, 1).expect("absent"), None);
        let sample = Sample { format: 2, written_by: "9.1.0".to_owned() };
        write(&path, &sample).expect("written");
        let failed = read::<Sample>(&path, 1).expect_err("newer");
        assert_eq!(failed.0.kind(), Kind::NewerFormat);
        assert_eq!(failed.0.output, ["9.1.0"]);
        assert_eq!(read(&path, 2).expect("known"), Some(sample));
        fs::write(&path, "{\"format\": 1").expect("a broken file");
        assert_eq!(read::<Sample>(&path, 2).expect_err("broken").0.kind(), Kind::BrokenFile);
    }
}
