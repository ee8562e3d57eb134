//! No line of Rust is longer than rustfmt's limit. rustfmt does not report one: it leaves the whole
//! statement unformatted instead.

use std::{fs, path::Path};

use crate::root;

const MAX_COLUMNS: usize = 100;

/// The delimiter that ends the raw string which is still open after `line`, if there is one.
fn open_raw_string(mut line: &str, mut closing: Option<String>) -> Option<String> {
    loop {
        if let Some(delimiter) = closing.take() {
            let Some((_, rest)) = line.split_once(&delimiter) else { return Some(delimiter) };
            line = rest;
        }
        let (hashes, rest) = raw_string_start(line)?;
        (closing, line) = (Some(format!("\"{hashes}")), rest);
    }
}

/// The hashes of the first raw string in `line`, and what follows its opening quote.
fn raw_string_start(line: &str) -> Option<(&str, &str)> {
    line.match_indices('r').find_map(|(start, _)| {
        let (before, after) = (&line[..start], &line[start + 1..]);
        let (hashes, rest) = after.split_at(after.find(|letter| letter != '#')?);
        let is_token = before.is_empty() || before.ends_with([' ', '(', '[', '&']);
        Some((hashes, rest.strip_prefix('"').filter(|_| is_token)?))
    })
}

/// The numbers of the overlong lines. Raw strings and the rows of tables cannot be wrapped.
fn overlong(code: &str) -> Vec<usize> {
    let (mut found, mut closing) = (Vec::new(), None);
    for (index, line) in code.lines().enumerate() {
        let is_raw = closing.is_some() || raw_string_start(line).is_some();
        let is_table = line.trim_start().starts_with("/// |");
        if line.chars().count() > MAX_COLUMNS && !is_raw && !is_table {
            found.push(index + 1);
        }
        closing = open_raw_string(line, closing);
    }
    found
}

fn check(path: &Path, found: &mut Vec<String>) {
    if path.is_dir() && !path.ends_with("gen") && !path.ends_with("target") {
        for entry in fs::read_dir(path).expect("a directory") {
            check(&entry.expect("an entry").path(), found);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let lines = overlong(&fs::read_to_string(path).expect("a source"));
        found.extend(lines.iter().map(|line| format!("{}:{line}", path.display())));
    }
}

#[test]
fn only_raw_strings_may_be_overlong() {
    let long = "x".repeat(MAX_COLUMNS + 1);
    for hashes in ["", "#"] {
        let raw = format!("let a = r{hashes}\"\n{long}\n\"{hashes};\n{long}");
        assert_eq!(overlong(&raw), [4]);
    }
}

#[test]
fn no_line_is_overlong() {
    let mut found = Vec::new();
    for directory in ["src", "tests"] {
        check(&root().join(directory), &mut found);
    }
    assert!(found.is_empty(), "wrap strings with a backslash:\n{}", found.join("\n"));
}
