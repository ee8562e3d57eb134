//! What `history` lists: the changes in the deltas of a period, and those that only etcd has.
//!
//! Deltas have times, but lag behind, and need a bucket. etcd's own history is current, but has no
//! times, and ends at the last compaction. For example, if the deltas have revisions 10 to 50 and
//! 61 to 90, and etcd has compacted revision 55 of 100, only 51 to 55 are unknown.

use std::ops::RangeInclusive;

use formats::duration;

use crate::{
    backup::delta::{Point, RecoveryTarget, Span},
    key::Change,
};

/// A change, and the time of the delta that has it.
pub struct ListedChange {
    pub change: Change,
    /// In Unix seconds. `None` if it is from etcd, which does not record when it was written.
    pub by_s: Option<i64>,
}

/// What was read of etcd's own history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LiveBounds {
    /// The oldest revision that can be read. All later changes are known.
    pub compacted: i64,
    /// The current revision.
    pub revision: i64,
    /// The newest revision that a limit has omitted.
    pub omitted: Option<i64>,
}

/// Changes that neither the deltas nor etcd have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownChanges {
    pub after: Point,
    /// The last of them. It is before `after` if the cluster was rolled back.
    pub until_revision: i64,
    pub until_s: Option<i64>,
}

/// The changes below a prefix.
pub struct History {
    pub period: Period,
    /// `None` if the deltas were not read.
    pub span: Option<Span>,
    /// `None` if etcd's history was not read.
    pub live: Option<LiveBounds>,
    pub gaps: Vec<UnknownChanges>,
    /// Oldest first.
    pub changes: Vec<ListedChange>,
}

impl History {
    /// The history in the deltas of a span, if there are any.
    pub fn of_deltas(period: Period, span: Option<Span>, changes: Vec<ListedChange>) -> Self {
        let gaps = span.iter().flat_map(|span| &span.gaps).map(|gap| UnknownChanges {
            after: gap.after,
            until_revision: gap.until.revision,
            until_s: Some(gap.until.at_s),
        });
        Self { period, gaps: gaps.collect(), span, live: None, changes }
    }

    /// The revisions that may be in the period, and that the deltas lack.
    fn missing(&self) -> Vec<RangeInclusive<i64>> {
        let Some(span) = &self.span else { return Vec::from_iter(Some(1..=i64::MAX)) };
        let before = span.late_start.map(|start| 1..=start.revision);
        let between = self.gaps.iter().map(|gap| gap.after.revision + 1..=gap.until_revision);
        let after = self.end_of_deltas().map(|end| end.revision + 1..=i64::MAX);
        before.into_iter().chain(between).chain(after).filter(|range| !range.is_empty()).collect()
    }

    /// Where the deltas end, if the period continues from there.
    fn end_of_deltas(&self) -> Option<Point> {
        let end = self.span.as_ref()?.end;
        (!self.period.has_end || end.at_s < *self.period.seconds.end()).then_some(end)
    }

    /// The revision after which etcd's history is needed, if it is.
    pub fn needs_live_after(&self) -> Option<i64> {
        self.missing().iter().map(|range| range.start() - 1).min()
    }

    /// Adds what the deltas lack. `changes` are oldest first.
    pub fn add_live(&mut self, bounds: LiveBounds, changes: Vec<Change>) {
        let missing = self.missing();
        let added = changes.into_iter().map(|change| ListedChange { change, by_s: None });
        let added =
            added.filter(|one| missing.iter().any(|range| range.contains(&one.change.revision)));
        let mut saved = std::mem::take(&mut self.changes).into_iter().peekable();
        for listed in added {
            let is_earlier = |one: &ListedChange| one.change.revision < listed.change.revision;
            self.changes.extend(std::iter::from_fn(|| saved.next_if(is_earlier)));
            self.changes.push(listed);
        }
        self.changes.extend(saved);
        let LiveBounds { compacted, .. } = bounds;
        self.gaps.retain(|gap| {
            gap.after.revision < compacted || gap.until_revision < gap.after.revision
        });
        for gap in self.gaps.iter_mut().filter(|gap| gap.after.revision < compacted) {
            gap.until_revision = gap.until_revision.min(compacted);
        }
        if let Some(after) = self.end_of_deltas().filter(|end| end.revision < compacted) {
            self.gaps.push(UnknownChanges { after, until_revision: compacted, until_s: None });
        }
        self.live = Some(bounds);
    }
}

/// The period of `--since` and `--until`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Period {
    /// In Unix seconds.
    pub seconds: RangeInclusive<i64>,
    /// Whether its end was given. Otherwise it includes the present, on any host's clock.
    pub has_end: bool,
}

impl Period {
    /// Each end is a time in RFC 3339 format, or a duration before now.
    pub fn parse(since: &str, until: Option<&str>, now_s: i64) -> Result<Self, String> {
        let parse = |flag: &str, text: &str| {
            if let Some(RecoveryTarget::Time(at_s)) = RecoveryTarget::time(text) {
                return Ok(at_s);
            }
            let ago_s = duration::milliseconds(text).and_then(|ms| i64::try_from(ms / 1000).ok());
            ago_s.map(|ago_s| (now_s - ago_s).max(0)).ok_or_else(|| {
                format!(
                    "{flag} {text:?} is neither a duration, such as 30m or 48h, nor a time, such \
                     as 2026-12-21T14:03:00Z."
                )
            })
        };
        let since_s = parse("--since", since)?;
        let until_s = until.map_or(Ok(now_s), |until| parse("--until", until))?;
        if since_s > until_s {
            return Err("the period ends before it starts. Set --since to an earlier time".into());
        }
        Ok(Self { seconds: since_s..=until_s, has_end: until.is_some() })
    }
}
