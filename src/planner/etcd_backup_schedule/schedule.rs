//! When backups are taken, as systemd says it.

use crate::{duration, problem::Problems};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

pub(super) const DAY_S: i64 = 24 * 3600;

/// Calendar expressions by name (systemd.time(7)), each with the most seconds between two of its moments.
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

/// The calendar expression of a schedule: one that is given as it is, or what an interval comes to. All hosts begin at
/// the same moment, so an interval must divide the hour or the day.
pub(super) fn read(text: &str, problems: &mut Problems) -> Option<String> {
    let error = |problems: &mut Problems, detail: String| {
        problems.error(&["schedule"], "Invalid schedule", detail);
        None
    };
    if let Some(milliseconds) = duration::milliseconds(text) {
        return calendar(milliseconds).or_else(|| {
            let detail = format!(
                "\"{text}\" does not divide an hour or a day, so the hosts would drift apart. Choose \"10m\", \"30m\", \
                 \"1h\", \"6h\" or \"24h\", say, or a calendar expression of systemd, such as \"*:0/30\"."
            );
            error(problems, detail)
        });
    }
    let plain = |letter: char| letter.is_ascii_alphanumeric() || " *,./:~-_+".contains(letter);
    let has_digits = text.contains(|letter: char| letter.is_ascii_digit() || letter == '*');
    if (has_digits && text.chars().all(plain) && text.len() <= 100)
        || NAMED.iter().any(|(name, _)| *name == text)
    {
        return Some(text.to_owned());
    }
    let detail = format!(
        "\"{text}\" is neither an interval, such as \"30m\", nor a calendar expression of systemd, such as \
         \"*:0/30\" or \"Mon..Fri 04:00\"."
    );
    error(problems, detail)
}

/// Most seconds between two moments of a calendar expression; none for one that names a month or a year.
pub(super) fn interval_s(calendar: &str) -> Option<i64> {
    if let Some((_, seconds)) = NAMED.iter().find(|(name, _)| *name == calendar) {
        return Some(*seconds);
    }
    let minutes = calendar.strip_prefix("*:0/").map(|minutes| (minutes, 60));
    let hours = || Some((calendar.strip_prefix("0/")?.strip_suffix(":00")?, 3600));
    if let Some((count, unit)) = minutes.or_else(hours)
        && let Ok(count) = count.parse::<u8>()
    {
        return Some(i64::from(count) * unit);
    }
    let is_name = |word: &str| word.starts_with(|letter: char| letter.is_ascii_alphabetic());
    let date = calendar
        .split(' ')
        .find(|word| !is_name(word) && word.contains(['-', '~']));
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
    fn intervals_become_moments_that_all_hosts_share() {
        let of = |text| read(text, &mut Problems::default());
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
        for text in [
            "",
            "0s",
            "45m",
            "30s",
            "7h",
            "often",
            "*:0\nExecStart=x",
            "48h",
        ] {
            assert_eq!(of(text), None, "{text}");
        }
    }

    #[test]
    fn calendars_have_a_longest_pause() {
        for (calendar, days) in [
            ("04:00", Some(1)),
            ("*-*-* 04:00 UTC", Some(1)),
            ("Mon..Fri 04:00", Some(7)),
            ("weekly", Some(7)),
            ("*-*-31 04:00", Some(62)),
            ("*-02-29", None),
        ] {
            assert_eq!(
                interval_s(calendar),
                days.map(|days| days * DAY_S),
                "{calendar}"
            );
        }
    }
}
