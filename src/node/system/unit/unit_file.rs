//! Reads unit files directly, because systemd does not list units that it has not loaded.

use std::{collections::BTreeSet, fs};

use crate::files::{bounded, root::Root};

/// The unit directories, in order of precedence.
const DIRECTORIES: [&str; 3] = [
    "/etc/systemd/system",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
];

/// Names in a directory, sorted.
pub(crate) fn names_in(root: &Root, directory: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(root.at(directory))
        .into_iter()
        .flatten()
        .flatten();
    entries
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect()
}

/// Units with `word` in their names.
pub(crate) fn named(root: &Root, word: &str) -> BTreeSet<String> {
    let all = DIRECTORIES.iter().flat_map(|place| names_in(root, place));
    all.filter(|name| name.contains(word)).collect()
}

/// Units that start at boot.
pub(crate) fn enabled(root: &Root) -> BTreeSet<String> {
    let targets = names_in(root, DIRECTORIES[0]).into_iter();
    let targets = targets.filter(|name| name.contains(".target."));
    targets
        .flat_map(|name| names_in(root, &format!("{}/{name}", DIRECTORIES[0])))
        .collect()
}

/// Each value of a setting of a unit, without drop-ins. An alias and a masked unit have none.
pub(crate) fn values(root: &Root, unit: &str, setting: &str) -> Vec<String> {
    let paths = DIRECTORIES.map(|place| root.at(&format!("{place}/{unit}")));
    let path = paths.iter().find(|path| path.symlink_metadata().is_ok());
    let text = path
        .and_then(|path| bounded::text(path))
        .unwrap_or_default()
        .replace("\\\n", " ");
    let lines = text
        .lines()
        .filter_map(|line| line.trim().strip_prefix(setting)?.strip_prefix('='));
    // A leading hyphen only means that a failure is ignored.
    lines
        .map(|value| value.trim_start_matches('-').to_owned())
        .collect()
}

/// A service's command line, if it runs a binary with this name.
pub(crate) fn command(root: &Root, unit: &str, program: &str) -> Option<Vec<String>> {
    let line = values(root, unit, "ExecStart").pop()?;
    let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    (words.first()?.rsplit('/').next() == Some(program)).then_some(words)
}
