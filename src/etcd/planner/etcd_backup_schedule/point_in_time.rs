//! Validates the `point_in_time_recovery` block.

use model::{AttributeName, Diagnostics};

use super::config::{Config, PointInTimeConfig};
use crate::{backup::Deltas, config::duration};

const BLOCK: AttributeName = Config::POINT_IN_TIME_RECOVERY;

/// The intervals in minutes. Each divides an hour.
const MINUTES: [u32; 9] = [1, 2, 3, 4, 5, 6, 10, 12, 15];

const DEFAULT_DAYS: u32 = 7;

/// What the block depends on in the rest of the schedule.
#[derive(Clone, Copy)]
pub(super) struct Schedule {
    pub(super) has_bucket: bool,
    pub(super) is_of_ca: bool,
    /// For how many days every snapshot is kept.
    pub(super) days: Option<u32>,
}

pub(super) fn read(
    config: &PointInTimeConfig,
    schedule: Schedule,
    diagnostics: &mut Diagnostics,
) -> Option<Deltas> {
    if schedule.is_of_ca {
        let detail =
            "Only an etcd cluster has revisions. Remove the block from the schedule of a CA.";
        diagnostics.error(BLOCK, "A CA has no point-in-time recovery", detail);
    } else if !schedule.has_bucket {
        let detail = "Any host must be able to continue the chain of deltas, so they are stored \
                      only in a bucket. Add an s3 block.";
        diagnostics.error(BLOCK, "Point-in-time recovery needs a bucket", detail);
    }
    let minutes = read_interval(config, diagnostics);
    // The default never keeps data for longer than the retention block allows.
    let default_days = schedule.days.map_or(DEFAULT_DAYS, |days| days.min(DEFAULT_DAYS));
    if config.days.is_null() && (1..DEFAULT_DAYS).contains(&default_days) {
        let detail = format!(
            "Because of retention.days, recovery points are kept for {default_days} instead of \
             {DEFAULT_DAYS} days."
        );
        let hint = "Set point_in_time_recovery.days to the window that you need.";
        diagnostics.warning(BLOCK, "The retention shortens the recovery window", detail).hint(hint);
    }
    let days = u32::try_from(config.days.cloned().unwrap_or_else(|| default_days.into())).ok();
    let days = days.filter(|days| (1..=90).contains(days));
    if days.is_none() {
        let detail = "point_in_time_recovery.days must be between 1 and 90.";
        diagnostics.error(BLOCK.member(PointInTimeConfig::DAYS), "Invalid number of days", detail);
    }
    Some(Deltas { interval_s: minutes? * 60, days: days? })
}

/// Validates the interval, and returns it in minutes.
pub fn read_interval(config: &PointInTimeConfig, diagnostics: &mut Diagnostics) -> Option<u32> {
    let interval_ms = duration::milliseconds(config.interval.as_deref().unwrap_or("1m"));
    let minutes =
        MINUTES.into_iter().find(|minutes| interval_ms == Some(u64::from(*minutes) * 60_000));
    if minutes.is_none() {
        let detail = "The interval must be one of 1m, 2m, 3m, 4m, 5m, 6m, 10m, 12m and 15m.";
        diagnostics.error(BLOCK.member(PointInTimeConfig::INTERVAL), "Invalid interval", detail);
    }
    minutes
}

/// The timer's calendar expression. It is in UTC, so that all hosts start together.
pub(super) fn calendar(settings: Deltas) -> String {
    format!("*:0/{} UTC", settings.interval_s / 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCHEDULE: Schedule = Schedule { has_bucket: true, is_of_ca: false, days: Some(90) };

    fn of(
        interval: Option<&str>,
        days: Option<i64>,
        schedule: Schedule,
    ) -> Result<(u32, u32), String> {
        let config = PointInTimeConfig { interval: interval.into(), days: days.into() };
        let mut diagnostics = Diagnostics::default();
        let settings = read(&config, schedule, &mut diagnostics);
        match diagnostics.0.pop() {
            Some(diagnostic) => Err(diagnostic.summary),
            None => {
                Ok(settings.map(|settings| (settings.interval_s, settings.days)).expect("settings"))
            }
        }
    }

    #[test]
    fn the_default_is_every_minute_for_a_week_or_the_shorter_retention() {
        assert_eq!(of(None, None, SCHEDULE), Ok((60, 7)));
        let short = Schedule { days: Some(2), ..SCHEDULE };
        let (config, mut diagnostics) = (PointInTimeConfig::default(), Diagnostics::default());
        assert_eq!(read(&config, short, &mut diagnostics).map(|settings| settings.days), Some(2));
        assert!(!diagnostics.has_errors());
        assert_eq!(diagnostics.0[0].summary, "The retention shortens the recovery window");
        assert_eq!(of(Some("300s"), Some(30), short), Ok((300, 30)));
    }

    #[test]
    fn rejects_what_cannot_work() {
        for (result, summary) in [
            (of(Some("30s"), None, SCHEDULE), "Invalid interval"),
            (of(Some("7m"), None, SCHEDULE), "Invalid interval"),
            (of(None, Some(0), SCHEDULE), "Invalid number of days"),
            (
                of(None, None, Schedule { has_bucket: false, ..SCHEDULE }),
                "Point-in-time recovery needs a bucket",
            ),
            (
                of(None, None, Schedule { is_of_ca: true, ..SCHEDULE }),
                "A CA has no point-in-time recovery",
            ),
        ] {
            assert_eq!(result, Err(summary.to_owned()));
        }
    }
}
