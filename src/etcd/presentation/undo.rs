//! The output of `undo`. It never has a value.

use std::fmt::Write as _;

use planner::{
    key::escape,
    undo::{Difference, Verdict},
    units::count,
};

/// How many keys of each kind are named, unless all are.
const EXAMPLES: usize = 5;

fn label(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Recreate => "to recreate",
        Verdict::Overwrite => "to overwrite",
        Verdict::Changed => "changed since, and kept (--overwrite replaces them)",
        Verdict::DeletedLater => "deleted again later, and skipped",
        Verdict::Leased => "with a lease, and skipped",
        Verdict::TooLarge => {
            "too large for a transaction, and skipped (raise max-request-bytes in extra_options)"
        }
        Verdict::Unchanged => "unchanged",
    }
}

fn list(text: &mut String, keys: &[&[u8]], limit: usize) {
    for key in keys.iter().take(limit) {
        let _ = writeln!(text, "      {}", escape(key));
    }
    if keys.len() > limit {
        let _ = writeln!(text, "      and {} more", keys.len() - limit);
    }
}

/// The number of keys of each kind, with some of them or with all.
pub fn difference(difference: &Difference, lists_all: bool) -> String {
    let mut text = String::new();
    for verdict in Verdict::ALL {
        let keys: Vec<&[u8]> = difference.with(verdict).iter().map(|entry| &*entry.key).collect();
        if keys.is_empty() {
            continue;
        }
        let _ = writeln!(text, "  {} {}", keys.len(), label(verdict));
        if verdict != Verdict::Unchanged {
            list(&mut text, &keys, if lists_all { usize::MAX } else { EXAMPLES });
        }
    }
    text
}

/// What a finished run has written, and the keys that a client has changed first.
pub fn result(written: usize, overtaken: &[&[u8]]) -> String {
    let mut text = format!("Wrote {}.\n", count(written, "key"));
    if !overtaken.is_empty() {
        let _ = writeln!(text, "  {} changed by a client meanwhile, and kept", overtaken.len());
        list(&mut text, overtaken, EXAMPLES);
    }
    text
}
