//! Chooses the snapshot and the deltas that lead to a time or a revision.

use time::{OffsetDateTime, format_description::well_known::Rfc3339};

use super::{
    entry::{Entry, series},
    window::Window,
};
use crate::{backup::name::BackupName, timestamp::rfc3339};

/// The number of windows that an error lists.
const LISTED_WINDOWS: usize = 5;

/// Where a restore stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecoveryTarget {
    /// At the newest recovery point.
    Latest,
    /// At the last recovery point that is not after this time, in Unix seconds.
    Time(i64),
    Revision(i64),
}

impl RecoveryTarget {
    /// Parses a time in RFC 3339 format.
    pub fn time(text: &str) -> Option<Self> {
        let at = OffsetDateTime::parse(text, &Rfc3339).ok()?;
        Some(Self::Time(at.unix_timestamp()))
    }

    /// Splits `<snapshot>@<revision>` and `<snapshot>@latest`. Any other text has no target.
    pub fn split(from: &str) -> (&str, Option<Self>) {
        let split = from.rsplit_once('@').and_then(|(snapshot, target)| {
            let target = match target {
                "latest" => Self::Latest,
                number => Self::Revision(number.parse().ok()?),
            };
            snapshot.ends_with(".db.age").then_some((snapshot, Some(target)))
        });
        split.unwrap_or((from, None))
    }
}

/// A snapshot and the deltas to apply to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovery {
    pub snapshot: BackupName,
    /// The subfolder of the deltas.
    pub series: String,
    /// In order. The last one may continue past `revision`.
    pub deltas: Vec<Entry>,
    pub revision: i64,
    /// The last known time before `revision` was written, in Unix seconds.
    pub written_after_s: Option<i64>,
    /// The first known time after `revision` was written.
    pub written_by_s: i64,
    /// The recovery point that was chosen for a time, or the newest one. `None` for a revision.
    pub point_s: Option<i64>,
}

/// Why a target cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    #[error(
        "there are no deltas to replay; they are saved only by a schedule with a \
         point_in_time_recovery block"
    )]
    NoWindow,
    #[error("the target is outside every recovery window. The newest windows are: {0}")]
    Outside(String),
    #[error(
        "the revision exists in several histories of the cluster: set restore.from to a snapshot \
         of the one that you want, such as {0}"
    )]
    Ambiguous(String),
    #[error(
        "the bucket has backups of {} clusters with this name: set from to the backup that you \
         want. One for each cluster, newest first: {}", .0.len(), .0.join(", ")
    )]
    SeveralClusters(Vec<String>),
    #[error(
        "this Talos cluster may have been bootstrapped without its data, so the backups with \
         \"empty\" in their names may lack it: set --from to the backup that you want. One for \
         each history, newest first: {}", .0.join(", ")
    )]
    Emptied(Vec<String>),
    #[error(
        "the target is outside every recovery window of this cluster and its ancestors. Only \
         another cluster with this name has it, which may be a copy. To restore its data, set from \
         to the backup that you want: {}", .0.join(", ")
    )]
    Unrelated(Vec<String>),
    #[error(
        "the bucket has backups of incarnation {found} of this cluster, but the state has \
         incarnation {own}. Either the state is outdated, or a copy of it was used for a recovery: \
         set from to the backup that you want. One for each incarnation, newest first: {}",
        .sources.join(", ")
    )]
    LaterIncarnation { own: u32, found: u32, sources: Vec<String> },
    #[error(
        "incarnation {found} of this cluster has no marker, and an earlier one has newer backups. \
         Either that recovery was abandoned, or its marker was lost: set from to the backup that \
         you want. One for each incarnation, newest first: {}",
        .sources.join(", ")
    )]
    Abandoned { found: u32, sources: Vec<String> },
}

/// Plans the recovery to `target` from `windows`, which are ordered by their end.
pub fn select(windows: &[Window], target: RecoveryTarget) -> Result<Recovery, Unavailable> {
    let newest = windows.last().ok_or(Unavailable::NoWindow)?;
    let at_point = |window, point: &Entry| recovery(window, point.to, Some(point.at_s));
    let found = match target {
        RecoveryTarget::Latest => at_point(newest, &newest.last),
        RecoveryTarget::Time(at_s) => {
            let covering = windows.iter().filter(|window| at_s <= window.last.at_s);
            let points =
                covering.flat_map(|window| window.points().map(move |point| (window, point)));
            let earlier = points.filter(|(_, point)| point.at_s <= at_s);
            let point = earlier.max_by_key(|(_, point)| (point.at_s, point.to));
            point.and_then(|(window, point)| at_point(window, point))
        }
        RecoveryTarget::Revision(revision) => at_revision(windows, revision)?,
    };
    found.ok_or_else(|| {
        let spans = windows.iter().rev().take(LISTED_WINDOWS).map(|window| {
            format!(
                "{} to {} (revisions {} to {})",
                time(window.first.at_s),
                time(window.last.at_s),
                window.first_revision,
                window.last.to
            )
        });
        Unavailable::Outside(spans.collect::<Vec<_>>().join("; "))
    })
}

fn at_revision(windows: &[Window], revision: i64) -> Result<Option<Recovery>, Unavailable> {
    let found: Vec<(&Window, Recovery)> = windows
        .iter()
        .filter_map(|window| Some((window, recovery(window, revision, None)?)))
        .collect();
    let is_one_history = found.windows(2).all(|pair| pair[0].0.agrees_with(pair[1].0, revision));
    let has_one_timeline =
        found.windows(2).all(|pair| pair[0].0.last.timeline == pair[1].0.last.timeline);
    let mut found = found.into_iter().map(|(_, recovery)| recovery);
    if is_one_history {
        // The newest timeline has the current encryption.
        return Ok(if has_one_timeline { found.next() } else { found.next_back() });
    }
    let snapshots: Vec<String> = found.map(|recovery| recovery.snapshot.snapshot()).collect();
    Err(Unavailable::Ambiguous(snapshots.join(" or ")))
}

fn recovery(window: &Window, revision: i64, point_s: Option<i64>) -> Option<Recovery> {
    let times = |has_it: bool| {
        let deltas = window.deltas.iter();
        deltas.filter(move |delta| (delta.to >= revision) == has_it).map(|delta| delta.at_s)
    };
    let written_by_s = times(true).min()?;
    let base = window.base_for(revision, point_s.unwrap_or(written_by_s))?;
    let mut deltas = Vec::new();
    let mut reached = base.from;
    for delta in &window.deltas {
        if reached < revision && reached < delta.to {
            reached = delta.to;
            deltas.push(delta.clone());
        }
    }
    Some(Recovery {
        snapshot: window.snapshot(base),
        series: series(window.owner()),
        deltas,
        revision,
        written_after_s: times(false).max(),
        written_by_s,
        point_s,
    })
}

fn time(at_s: i64) -> String {
    rfc3339(at_s.saturating_mul(1000))
}

impl Recovery {
    /// A name that always leads to this recovery. See [`RecoveryTarget::split`].
    pub fn name(&self) -> String {
        format!("{}@{}", self.snapshot.snapshot(), self.revision)
    }

    /// Sentences for a plan: the revision, its time, and the precision of that time.
    pub fn describe(&self, target: RecoveryTarget) -> String {
        let by = time(self.written_by_s);
        let written = self.written_after_s.map_or_else(
            || format!("by {by}"),
            |after_s| format!("between {} and {by}", time(after_s)),
        );
        let point = match target {
            RecoveryTarget::Latest => format!("revision {} or later. That revision", self.revision),
            _ => format!("exactly revision {}, which", self.revision),
        };
        let text = format!(
            "The data is restored to {point} was written {written}. Deltas to replay: {}.",
            self.deltas.len()
        );
        match (target, self.point_s) {
            (RecoveryTarget::Time(at_s), Some(point_s)) if at_s > point_s => format!(
                "{text} That is the recovery point of {}, so writes in the last {} s before {} \
                 are not restored.",
                time(point_s),
                at_s - point_s,
                time(at_s)
            ),
            (_, Some(point_s)) => {
                format!("{text} That is the recovery point of {}.", time(point_s))
            }
            (_, None) => text,
        }
    }

    /// The writes that this recovery does not restore, as the subject of a sentence.
    pub fn lost_writes(&self, target: RecoveryTarget) -> String {
        match (target, self.point_s) {
            (RecoveryTarget::Time(at_s), Some(point_s)) if at_s > point_s => format!(
                "All writes after {}, which is {} s before to_time,",
                time(point_s),
                at_s - point_s
            ),
            (_, Some(point_s)) => format!("All writes after {}", time(point_s)),
            (_, None) => format!("All writes after revision {}", self.revision),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::{
        super::fixture::{base, delta, windows},
        *,
    };

    /// Two snapshots in one chain, and a restore after it.
    fn history() -> Vec<Window> {
        windows(&[
            base("a", 0, 10, 12),
            delta("a", 60, 10, 20),
            base("a", 100, 25, 28),
            delta("a", 120, 20, 30),
            delta("a", 180, 30, 30),
            delta("a", 240, 30, 40),
            base("b", 600, 1000, 1000),
            delta("b", 601, 1000, 1000),
            delta("b", 660, 1000, 1005),
        ])
    }

    /// The snapshot's time, the ends of the deltas, and the revision.
    fn chosen(target: RecoveryTarget) -> Option<(i64, Vec<i64>, i64)> {
        let recovery = select(&history(), target).ok()?;
        let deltas = recovery.deltas.iter().map(|delta| delta.to).collect();
        Some((recovery.snapshot.taken_s, deltas, recovery.revision))
    }

    #[test]
    fn never_starts_from_a_snapshot_that_may_be_past_the_target() {
        assert_eq!(chosen(RecoveryTarget::Revision(11)), None);
        assert_eq!(chosen(RecoveryTarget::Revision(27)), Some((0, vec![20, 30], 27)));
        assert_eq!(chosen(RecoveryTarget::Revision(28)), Some((100, vec![30], 28)));
        assert_eq!(chosen(RecoveryTarget::Revision(35)), Some((100, vec![30, 40], 35)));
        assert_eq!(chosen(RecoveryTarget::Revision(41)), None);
    }

    #[test]
    fn a_time_selects_the_last_point_before_it_in_the_history_of_that_time() {
        assert_eq!(chosen(RecoveryTarget::Time(119)), Some((0, vec![20], 20)));
        assert_eq!(chosen(RecoveryTarget::Time(120)), Some((100, vec![30], 30)));
        assert_eq!(chosen(RecoveryTarget::Time(630)), Some((600, vec![], 1000)));
        assert_eq!(chosen(RecoveryTarget::Latest), Some((600, vec![1005], 1005)));
        for outside in [59, 241, 600, 661] {
            assert_eq!(chosen(RecoveryTarget::Time(outside)), None, "{outside}");
        }
    }

    #[test]
    fn states_the_revision_and_the_precision_of_its_time() {
        let target = RecoveryTarget::time("1970-01-01T01:03:20+01:00").expect("a time");
        assert_eq!(
            select(&history(), target).expect("a recovery").describe(target),
            "The data is restored to exactly revision 30, which was written between \
             1970-01-01T00:01:00Z and 1970-01-01T00:02:00Z. Deltas to replay: 1. That is the \
             recovery point of 1970-01-01T00:03:00Z, so writes in the last 20 s before \
             1970-01-01T00:03:20Z are not restored."
        );
        assert_eq!(RecoveryTarget::time("1970-01-01 00:03"), None);
    }

    #[test]
    fn refuses_a_revision_that_two_histories_have() {
        let forked = windows(&[
            base("a", 0, 10, 10),
            delta("a", 60, 10, 30),
            base("b", 100, 20, 20),
            delta("b", 120, 20, 40),
        ]);
        let at = |revision| select(&forked, RecoveryTarget::Revision(revision));
        assert_matches!(at(25), Err(Unavailable::Ambiguous(_)));
        assert!(at(19).is_ok() && at(31).is_ok());
    }

    #[test]
    fn takes_the_newest_of_the_windows_that_meet_at_a_revision() {
        let idle = windows(&[
            base("a", 0, 10, 10),
            delta("a", 60, 10, 30),
            base("b", 100, 30, 30),
            delta("b", 120, 30, 30),
            base("c", 200, 30, 30),
            delta("c", 220, 30, 31),
        ]);
        let found = select(&idle, RecoveryTarget::Revision(30)).expect("a recovery");
        assert_eq!(found.snapshot.taken_s, 200);
    }

    #[test]
    fn a_name_leads_back_to_its_recovery() {
        let recovery = select(&history(), RecoveryTarget::Latest).expect("a recovery");
        let (name, snapshot) = (recovery.name(), recovery.snapshot.snapshot());
        assert_eq!(
            RecoveryTarget::split(&name),
            (&*snapshot, Some(RecoveryTarget::Revision(1005)))
        );
        assert_eq!(RecoveryTarget::split("a.db.age@latest").1, Some(RecoveryTarget::Latest));
        assert_eq!(RecoveryTarget::split("backups@2"), ("backups@2", None));
    }
}
