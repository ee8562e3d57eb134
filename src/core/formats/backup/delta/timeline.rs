//! Finds the timeline that a cluster is on, and where its next delta starts.

use super::entry::{Entry, EntryKind, Timeline};
use crate::digest::sha256;

/// Identifies etcd's cluster ID and voters. A restore changes the former. A forced new cluster
/// keeps it and can reuse revision numbers, but changes the latter.
pub fn membership(cluster_id: u64, voters: impl Iterator<Item = u64>) -> String {
    let mut voters: Vec<u64> = voters.collect();
    voters.sort_unstable();
    let voters: Vec<String> = voters.iter().map(u64::to_string).collect();
    sha256(format!("{cluster_id} {}", voters.join(" ")).as_bytes())[..12].to_owned()
}

impl Timeline {
    /// The timeline of a cluster at `revision`, which must have been read after `entries` were
    /// listed.
    pub fn current(entries: &[Entry], membership: String, revision: i64) -> Self {
        let own = entries.iter().filter(|entry| entry.timeline.membership == membership);
        let newest = own.map(|entry| (entry.timeline.epoch, entry.to)).max();
        let epoch =
            newest.map_or(0, |(epoch, saved)| epoch.saturating_add(u32::from(saved > revision)));
        Self { membership, epoch }
    }
}

/// The marker of the newest snapshot on a timeline, if no delta is missing between it and the
/// newest delta.
pub fn intact_base<'a>(entries: &'a [Entry], timeline: &Timeline) -> Option<&'a Entry> {
    let own = entries.iter().filter(|entry| entry.timeline == *timeline);
    let (bases, mut deltas): (Vec<&Entry>, Vec<&Entry>) =
        own.partition(|entry| entry.kind == EntryKind::Base);
    let base = bases.into_iter().max()?;
    deltas.sort_by_key(|delta| delta.from);
    deltas.iter().try_fold(base.from, |reached, delta| {
        (delta.from <= reached).then_some(reached.max(delta.to))
    })?;
    Some(base)
}

/// The revisions after which the next delta can start, best first: the end of the last delta, and a
/// later snapshot in case of a gap.
pub fn starts(entries: &[Entry], timeline: &Timeline) -> Vec<i64> {
    let own = |kind| {
        let all = entries.iter();
        all.filter(move |entry| entry.kind == kind && entry.timeline == *timeline)
    };
    let saved = own(EntryKind::Delta).map(|delta| delta.to).max();
    let base = own(EntryKind::Base).map(|base| base.from).max();
    let later_base = if base > saved { base } else { None };
    saved.into_iter().chain(later_base).collect()
}

#[cfg(test)]
mod tests {
    use super::{
        super::fixture::{base, delta},
        *,
    };

    #[test]
    fn a_restore_or_other_voters_start_another_timeline() {
        let of = |cluster, voters: &[u64]| membership(cluster, voters.iter().copied());
        assert_eq!(of(1, &[7, 8, 9]), of(1, &[9, 7, 8]));
        assert_ne!(of(1, &[7, 8, 9]), of(2, &[7, 8, 9]));
        assert_ne!(of(1, &[7, 8, 9]), of(1, &[7]));
    }

    #[test]
    fn a_lower_revision_starts_another_timeline_for_good() {
        let mut entries = vec![base("a", 0, 10, 10), delta("a", 60, 10, 50)];
        let at = |entries: &[Entry], revision| Timeline::current(entries, "a".to_owned(), revision);
        assert_eq!(starts(&entries, &at(&entries, 50)), [50]);
        let timeline = at(&entries, 49);
        assert_eq!(starts(&entries, &timeline), [0; 0]);
        entries.push(Entry { timeline, ..base("a", 120, 49, 49) });
        assert_eq!(starts(&entries, &at(&entries, 70)), [49]);
    }

    #[test]
    fn a_chain_continues_from_its_last_delta_before_it_tries_a_later_snapshot() {
        let entries = [
            base("a", 0, 10, 10),
            delta("a", 60, 10, 50),
            base("a", 70, 55, 58),
            delta("b", 80, 90, 99),
        ];
        assert_eq!(starts(&entries, &entries[0].timeline), [50, 55]);
    }

    #[test]
    fn a_chain_is_intact_only_with_its_marker_and_every_delta_after_it() {
        let timeline = Timeline { membership: "a".to_owned(), epoch: 0 };
        let all = [
            (EntryKind::Delta, 1, 4),
            (EntryKind::Base, 5, 6),
            (EntryKind::Delta, 4, 7),
            (EntryKind::Delta, 7, 9),
        ]
        .map(|(kind, from, to)| Entry {
            at_s: to,
            kind,
            timeline: timeline.clone(),
            from,
            to,
        });
        let survives_loss_of =
            |index| intact_base(&[&all[..index], &all[index + 1..]].concat(), &timeline).is_some();
        assert_eq!([0, 1, 2, 3].map(survives_loss_of), [true, false, false, true]);
    }
}
