//! Counts the live data and the history of a database by prefix, in bounded memory.
//!
//! A record is live if it is a put and the newest record of its key. A scan goes from the newest
//! record to the oldest, so it must remember the keys that it has seen. It remembers only a hash,
//! and only while older records can follow. If that is still too much, it repeats the scan for one
//! part of the keys after another.
//!
//! Each key also counts towards its first and its first two segments. For example,
//! `/registry/pods/default/web` counts towards `/registry/` and `/registry/pods/`. A table that
//! overflows keeps its largest and most rewritten groups, so a small group may be undercounted.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    hash::{BuildHasher as _, RandomState},
    ops::ControlFlow,
};

use formats::etcd::usage::{Counts, Group, Scan};

use super::live::{Live, LiveError};

/// This many hashes fit into 18 MiB.
const MAX_REMEMBERED_KEYS: usize = 1_800_000;
const MAX_GROUPS: usize = 14_000;
/// How many groups are returned for each segment, by size and by revisions each.
const REPORTED_GROUPS: usize = 100;
/// A longer segment is cut off.
const MAX_SEGMENT_BYTES: usize = 200;
/// What a record takes in its page beside its content: a header, and its revision.
const RECORD_OVERHEAD_BYTES: u64 = 33;

impl Live {
    /// Counts all keys, and groups those that start with `prefix`. Blocks.
    pub fn usage(&self, prefix: &[u8]) -> Result<Scan, LiveError> {
        self.usage_within(prefix, MAX_REMEMBERED_KEYS)
    }

    fn usage_within(&self, prefix: &[u8], max_keys: usize) -> Result<Scan, LiveError> {
        let mut parts = 1;
        loop {
            if let Some(scan) = self.usage_in_parts(prefix, parts, max_keys)? {
                return Ok(scan);
            }
            parts *= 2;
        }
    }

    /// `None` if a part has more keys to remember than `max_keys`.
    fn usage_in_parts(
        &self,
        prefix: &[u8],
        parts: u64,
        max_keys: usize,
    ) -> Result<Option<Scan>, LiveError> {
        let hasher = RandomState::new();
        let mut tally = Tally::default();
        for part in 0..parts {
            let mut seen = HashSet::new();
            // The member has reused the last pages since the previous part.
            self.reopen()?.visit(|record| {
                let hash = hasher.hash_one(&record.key);
                if hash % parts == part {
                    let is_newest = if self.is_oldest(&record) {
                        !seen.remove(&hash)
                    } else {
                        seen.insert(hash)
                    };
                    let bytes = record.encoded.len() as u64 + RECORD_OVERHEAD_BYTES;
                    tally.add(prefix, &record.key, counts(record.is_put && is_newest, bytes));
                }
                if seen.len() > max_keys {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            })?;
            if seen.len() > max_keys {
                return Ok(None);
            }
        }
        Ok(Some(tally.finish()))
    }
}

fn counts(is_live: bool, bytes: u64) -> Counts {
    if is_live {
        Counts { keys: 1, live_bytes: bytes, ..Counts::default() }
    } else {
        Counts { old_revisions: 1, history_bytes: bytes, ..Counts::default() }
    }
}

#[derive(Default)]
struct Tally {
    total: Counts,
    selected: Counts,
    groups: Table,
    subgroups: Table,
}

impl Tally {
    fn add(&mut self, prefix: &[u8], key: &[u8], counts: Counts) {
        self.total += counts;
        if !key.starts_with(prefix) {
            return;
        }
        self.selected += counts;
        let first = segment_end(key, prefix.len());
        self.groups.add(&key[..first], counts);
        if first < key.len() {
            self.subgroups.add(&key[..segment_end(key, first)], counts);
        }
    }

    fn finish(self) -> Scan {
        let Self { total, selected, groups, subgroups } = self;
        Scan { total, selected, groups: groups.finish(), subgroups: subgroups.finish() }
    }
}

/// The position after the next slash, which is not the first byte from `start` on.
fn segment_end(key: &[u8], start: usize) -> usize {
    let end = key.len().min(start + MAX_SEGMENT_BYTES);
    (start + 1..end).find(|index| key[*index] == b'/').map_or(end, |slash| slash + 1)
}

#[derive(Default)]
struct Table(HashMap<Vec<u8>, Counts>);

impl Table {
    fn add(&mut self, prefix: &[u8], counts: Counts) {
        if let Some(known) = self.0.get_mut(prefix) {
            *known += counts;
            return;
        }
        if self.0.len() == MAX_GROUPS {
            self.keep_top(MAX_GROUPS / 8);
        }
        self.0.insert(prefix.to_vec(), counts);
    }

    /// Keeps the `count` largest groups, and the `count` most rewritten of the others.
    fn keep_top(&mut self, count: usize) {
        if self.0.len() <= 2 * count {
            return;
        }
        let mut all: Vec<_> = self.0.drain().collect();
        all.select_nth_unstable_by_key(count, |(_, counts)| Reverse(counts.bytes()));
        all[count..].select_nth_unstable_by_key(count, |(_, counts)| Reverse(counts.old_revisions));
        all.truncate(2 * count);
        self.0.extend(all);
    }

    fn finish(mut self) -> Vec<Group> {
        self.keep_top(REPORTED_GROUPS);
        let mut groups: Vec<_> =
            self.0.into_iter().map(|(prefix, counts)| Group { prefix, counts }).collect();
        groups.sort_by(|one, other| one.prefix.cmp(&other.prefix));
        groups
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::live::tests::{member, open};

    fn summary(groups: &[Group]) -> Vec<String> {
        let line = |Group { prefix, counts }: &Group| {
            format!("{} {} {}", String::from_utf8_lossy(prefix), counts.keys, counts.old_revisions)
        };
        groups.iter().map(line).collect()
    }

    #[test]
    fn tells_live_keys_from_history_with_any_memory_limit() {
        let keys: Vec<String> = (0..30).map(|number| format!("/app/jobs/{number}")).collect();
        let mut writes = vec![("plain", Some("1")), ("/app/state", Some("1"))];
        for value in [Some("1"), None, Some("2"), Some("3")] {
            writes.extend(keys.iter().map(|key| (key.as_str(), value)));
        }
        writes.extend([("/app/state", Some("2")), ("/app/jobs/7", None)]);
        for (compacted, old_jobs) in [(1, 92), (93, 32)] {
            let live = open(&member(&writes, compacted, |_, _| {})).expect("a database");
            let scan = live.usage(b"").expect("a scan");
            assert_eq!(summary(&scan.groups), [&format!("/app/ 30 {}", old_jobs + 1), "plain 1 0"]);
            let jobs = format!("/app/jobs/ 29 {old_jobs}");
            assert_eq!(summary(&scan.subgroups), [&jobs, "/app/state 1 1"]);
            assert_eq!(live.usage_within(b"", 4).expect("a scan"), scan);
            let deeper = live.usage(b"/app/s").expect("a scan");
            assert_eq!(summary(&deeper.groups), ["/app/state 1 1"]);
            assert_eq!((deeper.total, deeper.selected.keys), (scan.total, 1));
        }
    }

    #[test]
    fn finds_a_rewritten_key_among_more_keys_than_a_table_holds() {
        let mut tally = Tally::default();
        for number in 0..4 * MAX_GROUPS {
            tally.add(b"", format!("key-{number}").as_bytes(), counts(true, 1000));
            if number % 1000 == 0 {
                tally.add(b"", b"counter", counts(false, 1));
            }
        }
        assert!(summary(&tally.finish().groups).contains(&"counter 0 56".to_owned()));
    }
}
