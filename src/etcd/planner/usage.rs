//! What fills a database, and what would help.
//!
//! etcd reports only the size of its file, which is the same for 1 GiB of keys and for one key that
//! was rewritten all day. A scan tells them apart, and groups the keys by their first two segments.
//! The report lists a second segment only where it stands out. For example, it lists
//! `/registry/events/` and the rest of `/registry/`, but `/routes/` instead of each of its keys.

use std::cmp::Reverse;

pub use formats::etcd::usage::{Counts, Group, Scan};
use serde::Serialize;

use crate::{
    etcd_cluster::{Desired, render::compaction},
    key::escape,
    name::NodeKey,
    observation::facts::EtcdFact,
};

/// The share of all selected bytes or old revisions from which a folder has a row of its own.
const FOLDER_PERCENT: u64 = 1;
/// The share of its folder above which a single key has one.
const KEY_PERCENT: u64 = 50;
/// The share of the file from which a part is worth advice.
const ADVICE_PERCENT: u64 = 25;
/// Smaller parts are not worth advice.
const ADVICE_BYTES: u64 = 1 << 20;

/// The report of `usage`. Its JSON is part of the public interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Usage {
    pub cluster: String,
    /// The node whose member was read. All members have the same keys, but not the same free pages.
    pub node: String,
    pub quota_bytes: u64,
    /// The sum of the live data, the history, the overhead and the free pages.
    pub database_bytes: u64,
    #[serde(flatten)]
    pub total: Counts,
    /// The unused parts of the pages in use, and etcd's own records.
    pub overhead_bytes: u64,
    pub free_bytes: u64,
    /// The prefix that was asked for. May be empty.
    pub prefix: String,
    /// The keys below it.
    pub selected: Counts,
    /// The largest first. They do not overlap, and omit the smallest of very many.
    pub prefixes: Vec<Row>,
    /// What would help, in complete sentences.
    pub advice: Vec<String>,
}

/// The keys below a prefix, or a single key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    pub prefix: String,
    /// Whether it excludes the longer prefixes that have rows of their own.
    pub is_rest: bool,
    #[serde(flatten)]
    pub counts: Counts,
}

impl Usage {
    /// `member` is the status of the member whose database was scanned.
    pub fn new(
        desired: &Desired,
        node: &NodeKey,
        member: &EtcdFact,
        prefix: &[u8],
        scan: &Scan,
    ) -> Self {
        // The status and the scan are moments apart.
        let used_bytes = member.database_used_bytes.max(scan.total.bytes());
        let database_bytes = member.database_size_bytes.max(used_bytes);
        let mut usage = Self {
            cluster: desired.name.to_string(),
            node: node.to_string(),
            quota_bytes: desired.quota_bytes(),
            database_bytes,
            total: scan.total,
            overhead_bytes: used_bytes - scan.total.bytes(),
            free_bytes: database_bytes - used_bytes,
            prefix: escape(prefix),
            selected: scan.selected,
            prefixes: rows(scan),
            advice: Vec::new(),
        };
        usage.advice = usage.advise(compaction::timer(desired).is_some());
        usage
    }

    /// The rows that have history, with the most old revisions first.
    pub fn most_rewritten(&self) -> Vec<&Row> {
        let mut rows: Vec<_> =
            self.prefixes.iter().filter(|row| row.counts.old_revisions > 0).collect();
        rows.sort_by_key(|row| Reverse(row.counts.old_revisions));
        rows
    }

    fn advise(&self, has_compaction_timer: bool) -> Vec<String> {
        let matters =
            |bytes| bytes >= ADVICE_BYTES && exceeds(bytes, ADVICE_PERCENT, self.database_bytes);
        // With a prefix, the largest row need not be the largest of the database.
        let largest = |bytes: fn(&Counts) -> u64| {
            let row = self.prefixes.iter().max_by_key(|row| bytes(&row.counts));
            let row =
                row.filter(|row| exceeds(bytes(&row.counts), ADVICE_PERCENT, bytes(&self.total)));
            row.map_or_default(|row| format!(", and its largest part is in {}", row.prefix))
        };
        let mut advice = Vec::new();
        if matters(self.total.history_bytes) {
            let compaction = if has_compaction_timer {
                "A timer compacts it once 70% of the quota is in use."
            } else {
                "No timer compacts it, so it can fill the quota."
            };
            advice.push(format!(
                "The history takes much of the database{}. {compaction} To keep less, rewrite \
                 keys less often, or lower auto_compaction_retention.",
                largest(|counts| counts.history_bytes)
            ));
        }
        if exceeds(self.total.live_bytes + self.overhead_bytes, 50, self.quota_bytes)
            && matters(self.total.live_bytes)
        {
            advice.push(format!(
                "Live data takes much of the quota{}. No compaction removes it: delete keys, or \
                 raise quota_backend_bytes.",
                largest(|counts| counts.live_bytes)
            ));
        }
        if matters(self.free_bytes) {
            advice.push(
                "etcd reuses free pages, but only a defragmentation shrinks the file. An apply \
                 does that near the quota, and defragmentation_hour does it daily."
                    .to_owned(),
            );
        }
        advice
    }
}

fn exceeds(part: u64, percent: u64, whole: u64) -> bool {
    part.saturating_mul(100) > whole.saturating_mul(percent)
}

fn rows(scan: &Scan) -> Vec<Row> {
    let row =
        |group: &Group| Row { prefix: escape(&group.prefix), is_rest: false, counts: group.counts };
    let mut rows = Vec::new();
    for group in &scan.groups {
        let stands_out = |part: &&Group| {
            let is_folder = part.prefix.ends_with(b"/");
            let has_share = |percent, whole: &Counts| {
                exceeds(part.counts.bytes(), percent, whole.bytes())
                    || exceeds(part.counts.old_revisions, percent, whole.old_revisions)
            };
            part.counts == group.counts
                || (has_share(FOLDER_PERCENT, &scan.selected)
                    && (is_folder || has_share(KEY_PERCENT, &group.counts)))
        };
        let is_part =
            |part: &&Group| group.prefix.ends_with(b"/") && part.prefix.starts_with(&group.prefix);
        let mut rest = row(group);
        for part in scan.subgroups.iter().filter(is_part).filter(stands_out) {
            rest.counts -= part.counts;
            rest.is_rest = true;
            rows.push(row(part));
        }
        if rest.counts.bytes() > 0 {
            rows.push(rest);
        }
    }
    rows.sort_by_key(|row| Reverse(row.counts.bytes()));
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_cluster::fixture::{desired, etcd_mut, key, observed};

    fn group(prefix: &str, keys: u64, live_mib: u64, history_mib: u64) -> Group {
        let (live_bytes, history_bytes) = (live_mib << 20, history_mib << 20);
        let counts = Counts { keys, live_bytes, history_bytes, old_revisions: history_mib };
        Group { prefix: prefix.into(), counts }
    }

    #[test]
    fn lists_what_stands_out_and_adds_up_to_the_file() {
        let total = group("", 1204, 160, 1000).counts;
        let scan = Scan {
            total,
            selected: total,
            groups: vec![
                group("/app/", 3, 1, 100),
                group("/registry/", 1001, 59, 900),
                group("/routes/", 200, 100, 0),
            ],
            subgroups: vec![
                group("/app/state", 1, 1, 99),
                group("/registry/events/", 900, 50, 899),
                group("/registry/roles/", 1, 1, 0),
                group("/routes/1", 1, 20, 0),
            ],
        };
        let desired = desired(1);
        let mut observed = observed(&desired);
        let member = etcd_mut(&mut observed, "1");
        (member.database_size_bytes, member.database_used_bytes) = (1300 << 20, 1200 << 20);
        let usage = Usage::new(&desired, &key("1"), member, b"", &scan);
        let rows = usage.prefixes.iter().map(|row| (&*row.prefix, row.is_rest, row.counts.keys));
        assert_eq!(
            Vec::from_iter(rows),
            [
                ("/registry/events/", false, 900),
                ("/app/state", false, 1),
                ("/routes/", false, 200),
                ("/registry/", true, 101),
                ("/app/", true, 2),
            ]
        );
        assert_eq!((usage.overhead_bytes, usage.free_bytes), (40 << 20, 100 << 20));
        let [advice] = &usage.advice[..] else { panic!("{:?}", usage.advice) };
        assert!(advice.contains("largest part is in /registry/events/."), "{advice}");
    }
}
