//! The deltas that a restore has to list.
//!
//! A delta every minute adds a page to the listing every 17 hours, but a restore replays only those
//! between one snapshot and its target. Names sort by time within a series, so a listing can skip
//! the rest. For example, a restore to 14:03 from the snapshot of 14:00 lists 13:00 to 15:03, and
//! the end of each series, from which the plan reports the latest recovery point.
//!
//! A skipped delta looks like a lost one. That can hide a recovery point but never invents one, so
//! an inconclusive search is repeated with a wider margin.

use std::{collections::BTreeSet, ops::RangeInclusive};

use super::{Catalogue, Choice};
use crate::backup::{
    delta::{Entry, RecoveryTarget, Unavailable, hour_prefix},
    history::Lineage,
    name::BackupName,
};

/// What a restore asks for.
#[derive(Clone, Debug)]
pub struct Search<'a> {
    pub lineage: &'a Lineage,
    /// `None` for `latest`.
    pub snapshot: Option<BackupName>,
    /// `None` for a snapshot without its deltas.
    pub target: Option<RecoveryTarget>,
}

impl Search<'_> {
    /// The margin of each attempt, in seconds. The last one skips nothing.
    pub fn margins_s(&self) -> &'static [Option<i64>] {
        match (&self.snapshot, self.target) {
            // Any timeline may have this revision, and a second one makes it ambiguous.
            (None, Some(RecoveryTarget::Revision(_))) => &[None],
            _ => &[Some(3600), Some(2 * 86_400), None],
        }
    }
}

impl Catalogue {
    /// Chooses the snapshot and the deltas that a search asks for.
    pub fn find(&self, search: &Search<'_>) -> Result<Choice, Unavailable> {
        match (search.snapshot.clone(), search.target) {
            (None, target) => self.choose(search.lineage, target.unwrap_or(RecoveryTarget::Latest)),
            (Some(snapshot), Some(target)) => self.starting_at(&[snapshot].into(), target),
            (Some(snapshot), None) => Ok(Choice { snapshot, recovery: None }),
        }
    }

    /// Whether the result of [`Self::find`] is final, because the skipped deltas cannot change it.
    pub fn is_conclusive(&self, search: &Search<'_>) -> bool {
        let is_latest = search.snapshot.is_none() && search.target == Some(RecoveryTarget::Latest);
        match self.find(search) {
            _ if !self.skips_deltas => true,
            Ok(choice) if is_latest => {
                let history = &choice.snapshot.cluster_id;
                [self, &self.of(search.lineage)]
                    .iter()
                    .all(|part| part.unreachable_delta_s(history).is_none())
            }
            Err(Unavailable::NoWindow | Unavailable::Outside(_) | Unavailable::Unrelated(_)) => {
                false
            }
            _ => true,
        }
    }

    /// The path after which the listing of the deltas may continue, when a page has ended at
    /// `path`. `None` if the search needs the next page.
    pub fn skip_deltas(&self, search: &Search<'_>, margin_s: i64, path: &str) -> Option<String> {
        let (series, name) = path.split_once('/')?;
        let (history, schedule) = series.split_once('-')?;
        let at_s = Entry::for_object(name)?.at_s;
        let spans = self.spans(search, history, schedule).into_iter();
        let ahead = spans.filter(|span| at_s <= span.end().saturating_add(margin_s));
        match ahead.map(|span| span.start() - margin_s).min() {
            Some(start_s) if start_s <= at_s => None,
            Some(start_s) => Some(format!("{series}/{}", hour_prefix(start_s))),
            // `~` sorts after every name.
            None => Some(format!("{series}/~")),
        }
    }

    /// The times of the deltas that a search needs from one series.
    fn spans(
        &self,
        search: &Search<'_>,
        history: &str,
        schedule: &str,
    ) -> Vec<RangeInclusive<i64>> {
        let mut bases: Vec<&BackupName> = self.snapshots.iter().collect();
        bases.retain(|name| {
            name.cluster_id == history && !self.is_postdated(name) && !self.may_lack_quorum(name)
        });
        // A series without snapshots matters only if it continues beyond those of other schedules.
        if bases.iter().any(|name| name.schedule == schedule) {
            bases.retain(|name| name.schedule == schedule);
        }
        let taken: BTreeSet<i64> = bases.iter().map(|name| name.taken_s).collect();
        let possible_end_times = self.possible_end_times(search.lineage).into_iter();
        let mut ends: Vec<i64> = possible_end_times
            .filter_map(|(other, end_s)| (other == history).then_some(end_s))
            .collect();
        if let Some(RecoveryTarget::Time(at_s)) = search.target {
            ends.push(at_s);
        }
        let named = search.snapshot.iter().filter(|name| name.cluster_id == history);
        let named = named.map(|&BackupName { taken_s, .. }| match search.target {
            Some(RecoveryTarget::Latest) => taken_s..=i64::MAX,
            Some(RecoveryTarget::Time(at_s)) => taken_s..=at_s,
            _ => taken_s..=taken.range(taken_s + 1..).next().copied().unwrap_or(i64::MAX),
        });
        let leading_to = |end_s: i64| Some(*taken.range(..end_s).next_back()?..=end_s);
        ends.into_iter().filter_map(leading_to).chain(named).collect()
    }
}
