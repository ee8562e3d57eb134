//! The deltas that a restore or a command has to list.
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
    Listed,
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
    /// A period in Unix seconds whose deltas are needed too. A revision is expected in it.
    pub period: Option<RangeInclusive<i64>>,
}

impl<'a> Search<'a> {
    /// The search for the newest recovery point.
    pub fn latest(lineage: &'a Lineage) -> Self {
        Self { lineage, snapshot: None, target: Some(RecoveryTarget::Latest), period: None }
    }

    /// The margin of each attempt, in seconds. The last one skips nothing.
    pub fn margins_s(&self) -> &'static [Option<i64>] {
        match (&self.snapshot, self.target) {
            // Any timeline may have this revision, and a second one makes it ambiguous.
            (None, Some(RecoveryTarget::Revision(_))) if self.period.is_none() => &[None],
            _ => &[Some(3600), Some(2 * 86_400), None],
        }
    }
}

/// The path after which a listing of deltas may continue from `path`, if it needs only these times.
pub fn skip_outside(
    spans: impl IntoIterator<Item = RangeInclusive<i64>>,
    path: &str,
) -> Option<String> {
    let (series, name) = path.split_once('/')?;
    let at_s = Entry::for_object(name)?.at_s;
    let ahead = spans.into_iter().filter(|span| at_s <= *span.end());
    match ahead.map(|span| *span.start()).min() {
        Some(start_s) if start_s <= at_s => None,
        Some(start_s) => Some(format!("{series}/{}", hour_prefix(start_s))),
        // `~` sorts after every name.
        None => Some(format!("{series}/~")),
    }
}

impl Catalogue {
    /// Keeps only the deltas from a time on. The first page of a listing has older ones, which
    /// would look like a window that ends with that page.
    pub fn set_deltas_since(&mut self, mut files: Vec<Listed>, since_s: i64) {
        files.retain(|file| {
            let entry = file.path.split_once('/').and_then(|(_, name)| Entry::for_object(name));
            entry.is_some_and(|entry| entry.at_s >= since_s)
        });
        self.set_deltas(Some(files));
        self.deltas_since_s = Some(since_s);
    }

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
            // The skipped deltas may have the same revision.
            _ if search.snapshot.is_none()
                && matches!(search.target, Some(RecoveryTarget::Revision(_)))
                && self.chains.has_rollback() =>
            {
                false
            }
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

    /// Whether [`Self::span`] of the search's period is final. A skipped stretch looks like a gap
    /// that extends beyond the margin.
    pub fn has_whole_period(&self, search: &Search<'_>, margin_s: i64) -> bool {
        let Some(period) = search.period.as_ref().filter(|_| self.skips_deltas) else {
            return true;
        };
        let listed = period.start() - margin_s..=period.end().saturating_add(margin_s);
        self.span(search.lineage, period).is_some_and(|span| {
            let mut points = span.gaps.iter().flat_map(|gap| [gap.after, gap.until]);
            span.end.at_s >= *listed.start() && points.all(|point| listed.contains(&point.at_s))
        })
    }

    /// Whether the current incarnation of a lineage had started by a time, so that no earlier
    /// snapshot can affect what followed.
    pub fn had_started(&self, lineage: &Lineage, at_s: i64) -> bool {
        self.start_times().get(&lineage.identity()).is_some_and(|start_s| *start_s <= at_s)
    }

    /// The snapshots whose revisions rise, oldest first: those of the lineage, or else those of the
    /// only cluster in the folder.
    pub fn successive_snapshots(&self, lineage: &Lineage) -> Vec<BackupName> {
        let own = self.of(lineage).snapshots;
        match Vec::from_iter(self.ids())[..] {
            [only] if own.is_empty() => {
                Vec::from_iter(self.of(&Lineage::latest_of(only)).snapshots)
            }
            _ => Vec::from_iter(own),
        }
    }

    /// The path after which the listing of the deltas may continue, when a page has ended at
    /// `path`. `None` if the search needs the next page.
    pub fn skip_deltas(&self, search: &Search<'_>, margin_s: i64, path: &str) -> Option<String> {
        let (history, schedule) = path.split_once('/')?.0.split_once('-')?;
        let spans = self.spans(search, history, schedule).into_iter().chain(search.period.clone());
        let widened = |span: RangeInclusive<i64>| {
            span.start() - margin_s..=span.end().saturating_add(margin_s)
        };
        skip_outside(spans.map(widened), path)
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
