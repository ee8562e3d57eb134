//! Tiered retention: one backup per hour, day, week or month.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

use super::name::BackupName;

const HOUR_S: i64 = 3600;
pub(super) const DAY_S: i64 = 24 * HOUR_S;

/// For how many periods of each length one backup is kept. Periods are in UTC, and weeks start on
/// Monday. A period without a backup does not count, so nothing expires because backups stopped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tiers {
    pub hourly: usize,
    pub daily: usize,
    pub weekly: usize,
    pub monthly: usize,
}

/// Numbers the period that contains a Unix time in seconds.
type Period = fn(i64) -> i64;

fn week(time_s: i64) -> i64 {
    // The Unix epoch was a Thursday.
    (time_s.div_euclid(DAY_S) + 3).div_euclid(7)
}

fn month(time_s: i64) -> i64 {
    let time = OffsetDateTime::from_unix_timestamp(time_s).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    i64::from(time.year()) * 12 + i64::from(u8::from(time.month()))
}

impl Tiers {
    /// Whether no tier keeps anything.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The backups that any tier keeps. Of each period, that is the newest one that has not failed
    /// a restore test, or else the newest. `backups` is sorted newest first.
    pub(super) fn select<'a>(
        &self,
        backups: &'a [BackupName],
        has_failed: impl Fn(&BackupName) -> bool,
    ) -> BTreeSet<&'a BackupName> {
        let tiers: [(usize, Period); 4] = [
            (self.hourly, |time_s| time_s.div_euclid(HOUR_S)),
            (self.daily, |time_s| time_s.div_euclid(DAY_S)),
            (self.weekly, week),
            (self.monthly, month),
        ];
        let mut kept = BTreeSet::new();
        for (count, period) in tiers {
            let periods = backups.chunk_by(|a, b| period(a.taken_s) == period(b.taken_s));
            for backups in periods.take(count) {
                let usable = backups.iter().find(|name| !has_failed(name));
                kept.insert(usable.unwrap_or(&backups[0]));
            }
        }
        kept
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::timestamp::rfc3339;

    /// Monday, 2027-01-04T09:30:00Z.
    const NOW: i64 = 1_799_055_000;

    /// A backup every 30 minutes for 100 days, newest first.
    fn backups() -> Vec<BackupName> {
        let name = |index: i64| BackupName {
            taken_s: NOW - index * 1800,
            cluster_id: "0123456789abcdef".to_owned(),
            schedule: "k8s".to_owned(),
        };
        (0..4800).map(name).collect()
    }

    fn times(kept: &BTreeSet<&BackupName>) -> Vec<String> {
        let time = |name: &&BackupName| rfc3339(name.taken_s * 1000)[..16].to_owned();
        kept.iter().rev().map(time).collect()
    }

    #[test]
    fn keeps_the_newest_backup_of_each_period() {
        let tiers = Tiers { hourly: 2, daily: 3, weekly: 3, monthly: 3 };
        assert_eq!(
            times(&tiers.select(&backups(), |_| false)),
            [
                "2027-01-04T09:30",
                "2027-01-04T08:30",
                "2027-01-03T23:30",
                "2027-01-02T23:30",
                "2026-12-31T23:30",
                "2026-12-27T23:30",
                "2026-11-30T23:30",
            ]
        );
        assert!(Tiers::default().select(&backups(), |_| false).is_empty());
    }

    #[test]
    fn prefers_a_backup_that_has_not_failed_a_restore_test() {
        let tiers = Tiers { hourly: 1, ..Tiers::default() };
        let backups = backups();
        let newest_failed = tiers.select(&backups, |name| name.taken_s == NOW);
        assert_eq!(times(&newest_failed), ["2027-01-04T09:00"]);
        let all_failed = tiers.select(&backups, |_| true);
        assert_eq!(times(&all_failed), ["2027-01-04T09:30"]);
    }

    #[test]
    fn pruning_after_each_backup_keeps_the_same_as_pruning_once() {
        let tiers = Tiers { hourly: 24, daily: 7, weekly: 4, monthly: 3 };
        let (all, mut stored) = (backups(), Vec::new());
        for name in all.iter().rev() {
            stored.insert(0, name.clone());
            let kept = tiers.select(&stored, |_| false);
            stored = kept.into_iter().rev().cloned().collect();
        }
        assert_eq!(times(&stored.iter().collect()), times(&tiers.select(&all, |_| false)));
    }
}
