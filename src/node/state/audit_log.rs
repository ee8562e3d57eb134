//! An append-only log of changes on this host, with time and operator. It contains no file contents
//! or secrets.

use std::{
    fs,
    io::{self, Read, Seek, SeekFrom, Write},
    os::unix::fs::OpenOptionsExt,
};

use serde::Serialize;

use super::ledger;
use formats::timestamp::rfc3339;

use crate::{clock, files::root::Root};

const FILE: &str = "/var/lib/etcd-node/log.jsonl";

#[derive(Debug, Serialize)]
pub(crate) struct Line<'a> {
    /// Who made the call, as the provider reports it.
    pub(crate) operator: &'a str,
    pub(crate) call: &'a str,
    pub(crate) owner: &'a str,
    pub(crate) subject: &'a str,
    pub(crate) outcome: &'a str,
}

#[derive(Serialize)]
struct Stamped<'a> {
    format: u32,
    time: String,
    #[serde(flatten)]
    line: &'a Line<'a>,
}

/// Appends a line, if the helper is installed. Errors are ignored: if the host cannot write the
/// log, the call itself reports the more serious failure.
pub(crate) fn add(root: &Root, line: &Line<'_>) {
    if root.at(ledger::HOME).is_dir() {
        let _ = try_add(root, line);
    }
}

/// Like [`add`], for operations that must not happen without a record.
pub(crate) fn try_add(root: &Root, line: &Line<'_>) -> io::Result<()> {
    let stamped = Stamped { format: 1, time: rfc3339(clock::now_ms()), line };
    let mut text = serde_json::to_string(&stamped).expect("plain data serializes to JSON");
    text.push('\n');
    // A single `O_APPEND` write keeps the lines of concurrent helpers from interleaving (open(2)).
    fs::OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(root.at(FILE))
        .and_then(|mut file| file.write_all(text.as_bytes()))
}

const MAX_LINES: u32 = 100;

/// Only this much of the end of the file is read.
const TAIL_BYTES: u64 = 64 * 1024;

/// The last lines, oldest first.
pub(crate) fn last(root: &Root, lines: u32) -> Vec<String> {
    let lines = usize::try_from(lines.min(MAX_LINES)).unwrap_or_default();
    if lines == 0 {
        return Vec::new();
    }
    let read = || {
        let mut file = fs::File::open(root.at(FILE))?;
        let start = file.metadata()?.len().saturating_sub(TAIL_BYTES);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
        io::Result::Ok((start, bytes))
    };
    let (start, bytes) = read().unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    // The first line may be incomplete.
    let complete = text.lines().skip(usize::from(start > 0));
    let complete: Vec<&str> = complete.collect();
    let first = complete.len().saturating_sub(lines);
    complete[first..].iter().map(|line| (*line).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn appends_only_if_the_helper_is_installed() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::below(directory.path());
        let line = Line {
            operator: "tofu apply by ops",
            call: "Ensure",
            owner: "etcd_cluster/k8s",
            subject: "/etc/etcd/x",
            outcome: "updated \"it\"",
        };
        add(&root, &line);
        assert!(!root.at(FILE).exists());
        fs::create_dir_all(root.at(ledger::HOME)).expect("home");
        add(&root, &line);
        add(&root, &line);
        let text = fs::read_to_string(root.at(FILE)).expect("a log");
        assert_eq!(text.lines().count(), 2);
        let first: serde_json::Value =
            serde_json::from_str(text.lines().next().expect("a line")).expect("JSON");
        assert_eq!(first["format"], 1);
        assert_eq!(first["outcome"], "updated \"it\"");
        assert_eq!(last(&root, 0), Vec::<String>::new());
        assert_eq!(last(&root, 1).len(), 1);
        assert_eq!(last(&root, 9), text.lines().collect::<Vec<_>>());
    }
}
