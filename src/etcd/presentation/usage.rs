//! The text output of `usage`.

use std::fmt::Write as _;

use planner::{
    units::size,
    usage::{Counts, Row, Usage},
};

use crate::backups::table;

const LARGEST_ROWS: usize = 10;
const REWRITTEN_ROWS: usize = 5;

/// The parts of the database, the largest and the most rewritten prefixes, and the advice.
pub fn text(usage: &Usage) -> String {
    let Usage { cluster, node, total, prefix, selected, .. } = usage;
    let mut text = format!(
        "Cluster {cluster} uses {} of {} ({}%) on node {node}:\n{} live, {} history, {} page \
         overhead, {} free pages\n",
        size(usage.database_bytes),
        size(usage.quota_bytes),
        usage.database_bytes.saturating_mul(100) / usage.quota_bytes.max(1),
        size(total.live_bytes),
        size(total.history_bytes),
        size(usage.overhead_bytes),
        size(usage.free_bytes),
    );
    if usage.prefixes.is_empty() {
        let place = if prefix.is_empty() { String::new() } else { format!(" below {prefix}") };
        let _ = writeln!(text, "\nThere are no keys{place}.");
    } else {
        let largest = usage.prefixes.iter().take(LARGEST_ROWS);
        let mut others = *selected;
        largest.clone().for_each(|row| others -= row.counts);
        let others = (others.bytes() > 0).then(|| cells("(all others)".to_owned(), others));
        let whole = (!prefix.is_empty()).then(|| cells(format!("(all below {prefix})"), *selected));
        text += &section("LARGEST", largest.map(row).chain(others).chain(whole));
    }
    let rewritten = usage.most_rewritten();
    if !rewritten.is_empty() {
        text += &section("MOST REWRITTEN", rewritten.into_iter().take(REWRITTEN_ROWS).map(row));
    }
    for advice in &usage.advice {
        let _ = writeln!(text, "\n{advice}");
    }
    text
}

fn section(title: &str, rows: impl Iterator<Item = [String; 5]>) -> String {
    format!("\n{}", table([title, "KEYS", "LIVE", "HISTORY", "OLD REVISIONS"], rows))
}

fn row(row: &Row) -> [String; 5] {
    let rest = if row.is_rest { " (the rest)" } else { "" };
    cells(format!("{}{rest}", row.prefix), row.counts)
}

fn cells(label: String, counts: Counts) -> [String; 5] {
    let Counts { keys, live_bytes, history_bytes, old_revisions } = counts;
    [label, keys.to_string(), size(live_bytes), size(history_bytes), old_revisions.to_string()]
}
