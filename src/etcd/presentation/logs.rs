//! The output of `logs`.

use planner::etcd_status::Timestamp;

use crate::{
    grid::{Style, grid},
    tables::Cell,
};

/// An entry of a host's journal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are enough")]
pub struct Entry {
    /// By the host's clock, in microseconds since the Unix epoch.
    pub at_us: i64,
    pub host: String,
    pub unit: String,
    pub level: String,
    pub text: String,
}

/// One line for each entry, with its time in milliseconds.
pub fn text(entries: &[Entry]) -> String {
    let row = |entry: &Entry| {
        let at_ms = entry.at_us.max(0) / 1000;
        let second = Timestamp(at_ms - at_ms % 1000).to_string();
        let time = format!("{}.{:03}Z", second.trim_end_matches('Z'), at_ms % 1000);
        let unit = entry.unit.strip_suffix(".service").unwrap_or(&entry.unit);
        [time.as_str(), &entry.host, unit, &entry.level, &entry.text].map(Cell::from).into()
    };
    grid(&entries.iter().map(row).collect::<Vec<_>>(), Style::Plain)
}
