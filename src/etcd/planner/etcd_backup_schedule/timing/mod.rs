//! Converts and validates schedules as systemd calendar expressions.

use model::Diagnostics;

pub(super) mod calendar;
pub(super) mod cron;
pub(super) mod time_zone;

use self::calendar::{Calendar, Error};
use super::config::Config;
use crate::config::duration;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

const DAY_S: i64 = 24 * 3600;

/// Named calendar expressions (systemd.time(7)), each with the maximum number of seconds between
/// two runs.
const NAMED: [(&str, i64); 8] = [
    ("minutely", 60),
    ("hourly", 3600),
    ("daily", DAY_S),
    ("weekly", 7 * DAY_S),
    ("monthly", 31 * DAY_S),
    ("quarterly", 92 * DAY_S),
    ("semiannually", 184 * DAY_S),
    ("yearly", 366 * DAY_S),
];

/// The calendar expression of a schedule: an interval is converted, anything else is returned as it
/// is.
///
/// It validates nothing, because a state can hold an expression that an earlier release accepted
/// and systemd does not, and that state must stay readable. [`check`] validates configurations.
pub(super) fn read(text: &str) -> String {
    let interval = duration::milliseconds(text).and_then(calendar);
    interval.unwrap_or_else(|| text.to_owned())
}

/// The diagnostics for the value of an attribute `schedule`. They do not depend on the cluster,
/// which may be unknown.
pub fn check(text: &str) -> Diagnostics {
    let mut diagnostics = Diagnostics::default();
    match Calendar::parse(&read(text)) {
        Err(error) => {
            let (cause, hint) = explain(text, &error);
            diagnostics.error(Config::SCHEDULE, "Invalid schedule", cause).hint(hint);
        }
        Ok(calendar) if calendar.never_elapses() => {
            diagnostics.warning(
                Config::SCHEDULE,
                "The schedule never runs",
                format!(
                    "No date matches {text:?}, so the timer has no next run. Choose a date that \
                     exists."
                ),
            );
        }
        Ok(calendar) => {
            if let Some(year) = calendar.last_year() {
                diagnostics.warning(
                    Config::SCHEDULE,
                    format!("The schedule ends in {year}"),
                    format!(
                        "After the last date that matches {text:?}, the timer has no next run. \
                         Use * as the year."
                    ),
                );
            }
        }
    }
    diagnostics
}

/// The cause and the hint.
fn explain(text: &str, error: &Error) -> (String, String) {
    // All hosts start at the same moment, so an interval must divide the hour or the day.
    if duration::milliseconds(text).is_some() {
        let cause = format!(
            "The interval {text:?} is not a whole number of minutes that divides an hour, or of \
             hours that divides a day."
        );
        let hint = "Use \"10m\", \"30m\", \"1h\", \"6h\" or \"24h\", for example, or a systemd \
                    calendar expression such as \"weekly\".";
        return (cause, hint.to_owned());
    }
    let cron = format!("{text:?} is cron syntax, which systemd timers do not accept.");
    match cron::translate(text).as_deref() {
        Some([calendar]) => return (cron, format!("The equivalent is {calendar:?}.")),
        Some([by_date, by_weekday]) => {
            let hint = format!(
                "It has no single equivalent, because cron runs when the day or the weekday \
                 matches. Choose {by_date:?} or {by_weekday:?}."
            );
            return (cron, hint);
        }
        _ => {}
    }
    let hint = match error {
        Error::TimeZone(word) => format!(
            "Use a name from `timedatectl list-timezones`, such as {}.",
            time_zone::suggestion(word).unwrap_or("Europe/Berlin")
        ),
        _ => "Use \"30m\", \"*:0/30\" or \"Mon..Fri 04:00\", for example. `systemd-analyze \
              calendar` tests an expression."
            .to_owned(),
    };
    let cause =
        format!("{text:?} is neither an interval nor a systemd calendar expression: {error}.");
    (cause, hint)
}

/// The longest time between two runs. A schedule that does not repeat counts as daily, so that the
/// age of its backups is checked too.
pub(super) fn interval_s(calendar: &str) -> i64 {
    let calendar = Calendar::parse(calendar).ok();
    let gap_s = calendar.and_then(|calendar| calendar.longest_gap_s());
    gap_s.unwrap_or(DAY_S)
}

/// An upper bound for the days between two runs, from 1 to 366. It is written to hosts, so it must
/// not change for an existing schedule: that would plan an update.
pub(super) fn interval_bound_days(calendar: &str) -> u32 {
    let bound_s = estimate_s(calendar).unwrap_or(i64::MAX);
    let days = bound_s.max(interval_s(calendar)) / DAY_S;
    u32::try_from(days).unwrap_or(u32::MAX).clamp(1, 366)
}

/// The interval by the shape of an expression alone; `None` if it names a month or a year.
fn estimate_s(calendar: &str) -> Option<i64> {
    if let Some((_, seconds)) = NAMED.iter().find(|(name, _)| *name == calendar) {
        return Some(*seconds);
    }
    let minutes = calendar.strip_prefix("*:0/").map(|minutes| (minutes, 60));
    let hours = || Some((calendar.strip_circumfix("0/", ":00")?, 3600));
    if let Some((count, unit)) = minutes.or_else(hours)
        && let Ok(count) = count.parse::<u8>()
    {
        return Some(i64::from(count) * unit);
    }
    let is_name = |word: &str| word.starts_with(|letter: char| letter.is_ascii_alphabetic());
    let date = calendar.split(' ').find(|word| !is_name(word) && word.contains(['-', '~']));
    match (is_name(calendar), date) {
        (false, None | Some("*-*-*")) => Some(DAY_S),
        (true, None | Some("*-*-*")) => Some(7 * DAY_S),
        // Not every month has a 31st.
        (false, Some(date)) if date.starts_with("*-*") => Some(62 * DAY_S),
        _ => None,
    }
}

fn calendar(milliseconds: u64) -> Option<String> {
    match milliseconds {
        0 => None,
        HOUR_MS => Some("hourly".to_owned()),
        _ if milliseconds == 24 * HOUR_MS => Some("daily".to_owned()),
        _ if milliseconds.is_multiple_of(MINUTE_MS) && HOUR_MS.is_multiple_of(milliseconds) => {
            Some(format!("*:0/{}", milliseconds / MINUTE_MS))
        }
        _ if milliseconds.is_multiple_of(HOUR_MS)
            && (24 * HOUR_MS).is_multiple_of(milliseconds) =>
        {
            Some(format!("0/{}:00", milliseconds / HOUR_MS))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn intervals_become_calendar_expressions() {
        let of = |text| (!check(text).has_errors()).then(|| read(text));
        for (text, calendar) in [
            ("30m", "*:0/30"),
            ("1h", "hourly"),
            ("6h", "0/6:00"),
            ("24h", "daily"),
            ("*:0/30", "*:0/30"),
            ("Mon..Fri 04:00 UTC", "Mon..Fri 04:00 UTC"),
        ] {
            assert_eq!(of(text).as_deref(), Some(calendar), "{text}");
        }
        for text in
            ["", "0s", "45m", "30s", "7h", "often", "*:0\nExecStart=x", "48h", "0 3 * * *", "25:00"]
        {
            assert_eq!(of(text), None, "{text}");
        }
    }

    #[test]
    fn problems_name_the_cause_and_the_fix() {
        for (text, is_error, expected) in [
            ("0 3 * * *", true, "The equivalent is \"*-*-* 03:00\"."),
            ("0 3 1 * 1", true, "no single equivalent"),
            ("25:00", true, "\"25\" is not a valid hour"),
            ("03:00 Europe/Lisbn", true, "such as Europe/Lisbon."),
            ("*-02-30", false, "No date matches"),
            ("2030-*-* 03:00", false, "Use * as the year."),
        ] {
            let diagnostic = check(text).0.pop().expect(text);
            assert_eq!(diagnostic.is_error(), is_error, "{text}");
            assert!(diagnostic.detail().contains(expected), "{}", diagnostic.detail());
        }
        assert_eq!(check("2020/2-01-01").0, []);
    }

    #[test]
    fn the_bound_that_hosts_store_is_stable() {
        for (calendar, days) in [
            ("*:0/30", 1),
            ("*-*-* 04:00 UTC", 1),
            ("Mon..Fri 04:00", 7),
            ("weekly", 7),
            ("*-*-31 04:00", 62),
            ("Sun *-*-1..7", 366),
            ("*-02-29", 366),
            ("annually", 366),
        ] {
            assert_eq!(interval_bound_days(calendar), days, "{calendar}");
        }
    }
}
