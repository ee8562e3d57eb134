//! What a plan says about the backup that it restores.

use super::{Catalogue, Choice};
use crate::{
    backup::{delta::RecoveryTarget, history::Lineage, name::BackupName},
    timestamp::rfc3339,
};

impl Catalogue {
    /// Sentences for a plan: whose backup a choice is, and what the store has beyond it.
    pub fn remarks(&self, lineage: &Lineage, choice: &Choice) -> Vec<String> {
        let history = choice.snapshot.cluster_identity();
        let mut sentences = Vec::new();
        let time = |at_s: i64| rfc3339(at_s.saturating_mul(1000));
        let current = self.of(&Lineage::latest_of(history.id));
        if !lineage.id.is_empty() && history.id != lineage.id {
            let is_ancestor = lineage.ids().any(|id| id == history.id);
            let relation =
                if is_ancestor { "descends from" } else { "is not known to descend from" };
            sentences.push(format!(
                "The backup is from another cluster, with the ID {}, which this one {relation}.",
                history.id
            ));
        }
        let ends = self.end_times(&Lineage::latest_of(history.id));
        let latest_incarnation = ends.first().map_or(1, |(latest, _)| latest.incarnation);
        if history.incarnation < latest_incarnation {
            sentences.push(format!(
                "It is from incarnation {} of that cluster, which incarnation \
                 {latest_incarnation} has superseded.",
                history.incarnation
            ));
        }
        if self.delta_files.is_none() {
            sentences.push(
                "No deltas are replayed, because the credentials may not list them. That matters \
                 only if a schedule has point_in_time_recovery."
                    .to_owned(),
            );
        }
        let is_later =
            |other: &Choice| other.name() != choice.name() && other.at_s() >= choice.at_s();
        let from = |other: &Choice| {
            format!("{}: from = \"{}\"", time(other.at_s()), other.source(RecoveryTarget::Latest))
        };
        if let Some(latest) = current.choose_from_all(RecoveryTarget::Latest).ok().filter(is_later)
        {
            // After a restore, the latest point lacks the writes that followed this one.
            let end = self.starting_at(&[choice.snapshot.clone()].into(), RecoveryTarget::Latest);
            let end = end.ok().filter(|end| is_later(end) && end.at_s() < latest.at_s());
            sentences.push("Later writes are not restored.".to_owned());
            let until = if self.skips_deltas { "at least until" } else { "until" };
            sentences.extend(end.map(|end| format!("Its deltas continue {until} {}.", from(&end))));
            sentences.push(format!("The latest recovery point is that of {}.", from(&latest)));
        }
        let unreachable_s = current.unreachable_delta_s(&choice.snapshot.cluster_id);
        if !self.skips_deltas
            && let Some(at_s) = unreachable_s
        {
            sentences.push(format!(
                "Deltas were saved until {}, but no unbroken chain leads to them from this \
                 snapshot.",
                time(at_s)
            ));
        }
        let is_skipped = |name: &&BackupName| {
            name.cluster_identity().id == history.id && self.is_postdated(name)
        };
        sentences.extend(self.snapshots.iter().rfind(is_skipped).map(|name| {
            format!(
                "{} never counts as the latest, because it is dated more than an hour after the \
                 store received it.",
                name.snapshot()
            )
        }));
        if self.may_lack_quorum(&choice.snapshot) {
            sentences.push(
                "Its member was not known to have quorum, so writes from before that time may be \
                 missing too."
                    .to_owned(),
            );
        }
        let stale =
            self.stale_snapshots().into_iter().rfind(|name| name.cluster_identity() == history);
        sentences.extend(stale.map(|name| {
            format!(
                "{} does not count as the latest, because it was taken without quorum and another \
                 backup has a higher revision.",
                name.snapshot()
            )
        }));
        let unrelated = self
            .ids()
            .into_iter()
            .filter(|id| *id != history.id && lineage.ids().all(|own| own != *id));
        let latest =
            |id| self.of(&Lineage::latest_of(id)).choose_from_all(RecoveryTarget::Latest).ok();
        let unrelated = unrelated.filter_map(latest).max_by_key(Choice::at_s);
        sentences.extend(unrelated.map(|other| {
            format!("Another cluster with this name has backups until {}.", from(&other))
        }));
        sentences
    }
}
