//! An append-only account of the work on this host, with time and operator. For people; it holds
//! no content and no secrets.

use std::{
    fs,
    io::{self, Read, Seek, SeekFrom, Write},
    os::unix::fs::OpenOptionsExt,
};

use serde::Serialize;

use super::ledger;
use crate::{clock, files::root::Root};

const FILE: &str = "/var/lib/etcd-node/log.jsonl";

/// One line.
#[derive(Debug, Serialize)]
pub(crate) struct Line<'a> {
    /// The operator, from the provider.
    pub(crate) operator: &'a str,
    pub(crate) call: &'a str,
    pub(crate) owner: &'a str,
    /// What it was about.
    pub(crate) subject: &'a str,
    /// What came of it.
    pub(crate) outcome: &'a str,
}

#[derive(Serialize)]
struct Stamped<'a> {
    format: u32,
    time: String,
    #[serde(flatten)]
    line: &'a Line<'a>,
}

/// Adds a line, on a host where there is anything of ours. A host where it cannot be written has worse
/// troubles, which the caller hears of.
pub(crate) fn add(root: &Root, line: &Line<'_>) {
    if root.at(ledger::HOME).is_dir() {
        let _ = try_add(root, line);
    }
}

/// The same for what must not be done without a record.
pub(crate) fn try_add(root: &Root, line: &Line<'_>) -> io::Result<()> {
    let stamped = Stamped {
        format: 1,
        time: clock::text(clock::now_ms()),
        line,
    };
    let mut text = serde_json::to_string(&stamped).expect("texts and numbers are JSON");
    text.push('\n');
    // One write of one line: those of several helpers do not mix (`O_APPEND`, open(2)).
    fs::OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(root.at(FILE))
        .and_then(|mut file| file.write_all(text.as_bytes()))
}

/// Most lines that are told at once.
const MOST: u32 = 100;

/// Part of the file that these are looked for in, in bytes.
const END: u64 = 64 * 1024;

/// The last lines, the newest last.
pub(crate) fn last(root: &Root, lines: u32) -> Vec<String> {
    let lines = usize::try_from(lines.min(MOST)).unwrap_or_default();
    if lines == 0 {
        return Vec::new();
    }
    let read = || {
        let mut file = fs::File::open(root.at(FILE))?;
        let start = file.metadata()?.len().saturating_sub(END);
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.take(END).read_to_end(&mut bytes)?;
        io::Result::Ok((start, bytes))
    };
    let (start, bytes) = read().unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    // The first may have lost its beginning.
    let whole = text.lines().skip(usize::from(start > 0));
    let whole: Vec<&str> = whole.collect();
    let first = whole.len().saturating_sub(lines);
    whole[first..]
        .iter()
        .map(|line| (*line).to_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_lines_only_where_we_are_at_home() {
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
