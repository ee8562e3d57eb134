//! Reads unit files directly, because systemd does not list units that it has not loaded.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use super::syntax;
use crate::files::{bounded, root::Root};

/// The unit directories, in order of precedence.
const DIRECTORIES: [&str; 3] =
    ["/etc/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];

/// Names in a directory, sorted.
pub(crate) fn names_in(root: &Root, directory: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(root.at(directory)).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

/// Services with `word` in their names. Copies such as `NAME.service.before` are not units.
pub(crate) fn named(root: &Root, word: &str) -> BTreeSet<String> {
    let all = DIRECTORIES.iter().flat_map(|place| names_in(root, place));
    all.filter(|name| name.contains(word) && name.ends_with(".service")).collect()
}

/// Units that start at boot.
pub(crate) fn enabled(root: &Root) -> BTreeSet<String> {
    let targets = names_in(root, DIRECTORIES[0]).into_iter();
    let targets = targets.filter(|name| name.contains(".target."));
    targets.flat_map(|name| names_in(root, &format!("{}/{name}", DIRECTORIES[0]))).collect()
}

/// The text of a unit's file and of its drop-ins, in the order in which they apply. An alias and a
/// masked unit have none.
fn texts(root: &Root, unit: &str) -> Vec<String> {
    let paths = DIRECTORIES.map(|place| root.at(&format!("{place}/{unit}")));
    let path = paths.iter().find(|path| path.symlink_metadata().is_ok());
    let Some(text) = path.and_then(|path| bounded::text(path)) else {
        return Vec::new();
    };
    let mut drop_ins = BTreeMap::new();
    for place in DIRECTORIES.iter().rev() {
        let directory = format!("{place}/{unit}.d");
        for name in names_in(root, &directory) {
            let path = root.at(&format!("{directory}/{name}"));
            if path.extension().is_some_and(|extension| extension == "conf") {
                drop_ins.insert(name, path);
            }
        }
    }
    let drop_ins = drop_ins.values().filter_map(|path| bounded::text(path));
    std::iter::once(text).chain(drop_ins).collect()
}

/// Each value of a setting of a unit, with the specifiers for its names expanded.
pub(crate) fn values(root: &Root, unit: &str, setting: &str) -> Vec<String> {
    let stem = unit.rsplit_once('.').map_or(unit, |(stem, _)| stem);
    let texts = texts(root, unit);
    let settings = texts.iter().flat_map(|text| syntax::settings(text));
    let mut values = Vec::new();
    for (_, value) in settings.filter(|(name, _)| name == setting) {
        if value.is_empty() {
            values.clear();
            continue;
        }
        // These prefixes only change privileges, or mean that a failure is ignored.
        let value = value.trim_start_matches(['-', '+', '!', ':']);
        let mut value = value.replace("%p", stem).replace("%N", stem).replace("%n", unit);
        if value.contains("%H") {
            let host_name = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
            value = value.replace("%H", host_name.trim());
        }
        values.push(value);
    }
    values
}

/// The variables that a service would get. Those in its environment files take precedence.
pub(crate) fn environment(root: &Root, unit: &str) -> BTreeMap<String, String> {
    let lines = values(root, unit, "Environment");
    let words = lines.iter().flat_map(|line| syntax::words(line));
    let own = words.filter_map(|word| {
        let (name, value) = word.split_once('=')?;
        Some((name.to_owned(), value.to_owned()))
    });
    let files = values(root, unit, "EnvironmentFile").into_iter();
    let texts = files.filter_map(|path| bounded::text(&root.at(&path)));
    own.chain(texts.flat_map(|text| syntax::variables(&text))).collect()
}

/// A service's command line, if it runs a binary with this name, directly or through `sh -c`.
/// Variables are not expanded.
pub(crate) fn command(root: &Root, unit: &str, program: &str) -> Option<Vec<String>> {
    let is_named = |word: &str, name: &str| word.rsplit('/').next() == Some(name);
    let mut words = syntax::words(&values(root, unit, "ExecStart").pop()?);
    if let [shell, option, script] = &words[..]
        && option == "-c"
        && (is_named(shell, "sh") || is_named(shell, "bash"))
    {
        let script = syntax::words(script).into_iter();
        words = script.skip_while(|word| word == "exec" || word.contains('=')).collect();
    }
    is_named(words.first()?, program).then_some(words)
}

/// Replaces `${NAME}` within a word, and a word `$NAME` by the words of its value, as systemd does
/// in a command line.
pub(crate) fn expand(words: &[String], variables: &BTreeMap<String, String>) -> Vec<String> {
    let expand = |word: &String| match word.strip_prefix('$') {
        Some(name) if !name.starts_with('{') => {
            syntax::words(variables.get(name).map_or("", String::as_str))
        }
        _ => {
            let variables = variables.iter();
            vec![variables.fold(word.clone(), |word, (name, value)| {
                word.replace(&format!("${{{name}}}"), value)
            })]
        }
    };
    words.iter().flat_map(expand).collect()
}
