//! Translation of cron syntax (crontab(5)) into a calendar expression, for error messages.

use super::calendar::WEEKDAYS;

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const CRON_WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

const SHORTHANDS: [(&str, &str); 7] = [
    ("@hourly", "hourly"),
    ("@daily", "daily"),
    ("@midnight", "daily"),
    // systemd's "weekly" is on Monday.
    ("@weekly", "Sun 00:00"),
    ("@monthly", "monthly"),
    ("@yearly", "yearly"),
    ("@annually", "yearly"),
];

/// The calendar expressions that together elapse when the cron expression does; `None` if it is not
/// one. There are two if it restricts both the day of the month and the weekday: cron runs when
/// either matches, systemd when both do.
pub(crate) fn translate(text: &str) -> Option<Vec<String>> {
    if let Some((_, calendar)) = SHORTHANDS.iter().find(|(name, _)| *name == text.trim()) {
        return Some(vec![(*calendar).to_owned()]);
    }
    let fields: Vec<&str> = text.split_whitespace().collect();
    let [minute, hour, day, month, weekday] = fields[..] else {
        return None;
    };
    let field = |text, min, max, names: &[&str]| {
        values(text, min, max, names).map(|values| list(&values, min, max))
    };
    let time = format!("{}:{}", field(hour, 0, 23, &[])?, field(minute, 0, 59, &[])?);
    let days = field(day, 1, 31, &[])?;
    let months = field(month, 1, 12, &MONTHS)?;
    let weekdays = weekday_list(&values(weekday, 0, 7, &CRON_WEEKDAYS)?);
    let calendar = |weekdays: &str, days: &str| format!("{weekdays}*-{months}-{days} {time}");
    let is_restricted = |field: &str| !field.starts_with(['*', '?']);
    Some(if is_restricted(day) && is_restricted(weekday) {
        vec![calendar("", &days), calendar(&weekdays, "*")]
    } else {
        vec![calendar(&weekdays, &days)]
    })
}

/// The values of one field, sorted. `names` stand for the values from `min` on.
fn values(field: &str, min: usize, max: usize, names: &[&str]) -> Option<Vec<usize>> {
    let value = |text: &str| {
        let position = names.iter().position(|name| name.eq_ignore_ascii_case(text));
        let value = position.map(|index| min + index).or_else(|| text.parse().ok());
        value.filter(|value| (min..=max).contains(value))
    };
    let mut values = Vec::new();
    for entry in field.split(',') {
        let (range, step) = entry.split_once('/').unwrap_or((entry, "1"));
        let (first, last) = match range.split_once('-') {
            Some((first, last)) => (value(first)?, value(last)?),
            None if matches!(range, "*" | "?") => (min, max),
            None if range == entry => (value(range)?, value(range)?),
            None => (value(range)?, max),
        };
        let step = step.parse::<usize>().ok().filter(|step| *step > 0 && first <= last)?;
        values.extend((first..=last).step_by(step));
    }
    values.sort_unstable();
    values.dedup();
    Some(values)
}

/// Sorted values as a field of a calendar expression.
fn list(values: &[usize], min: usize, max: usize) -> String {
    if values.len() > max - min {
        return "*".to_owned();
    }
    if let [first, second, _, ..] = *values
        && (first..=max).step_by(second - first).eq(values.iter().copied())
    {
        return format!("{first:02}/{}", second - first);
    }
    ranges(values, |value| format!("{value:02}"))
}

/// Cron's weekdays, in which 0 and 7 are Sunday, as the start of a calendar expression.
fn weekday_list(values: &[usize]) -> String {
    let is_listed = |day: &usize| values.iter().any(|value| value % 7 == (day + 1) % 7);
    let days: Vec<usize> = (0..7).filter(is_listed).collect();
    if days.len() == 7 {
        return String::new();
    }
    ranges(&days, |day| WEEKDAYS[day][..3].to_owned()) + " "
}

fn ranges(values: &[usize], name: impl Fn(usize) -> String) -> String {
    let runs = values.chunk_by(|one, next| one + 1 == *next);
    let entries = runs.map(|run| match *run {
        [first, .., last] => format!("{}..{}", name(first), name(last)),
        _ => name(run[0]),
    });
    entries.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_backup_schedule::timing::calendar::Calendar;

    #[test]
    fn translates_cron_syntax() {
        for (cron, expected) in [
            ("0 3 * * *", &["*-*-* 03:00"][..]),
            ("*/15 * * * *", &["*-*-* *:00/15"]),
            ("*/30 9-17 * * 1-5", &["Mon..Fri *-*-* 09..17:00,30"]),
            ("5 0 * jan,JUL 0,6", &["Sat..Sun *-01,07-* 00:05"]),
            ("0 0 */2 * 7", &["Sun *-*-01/2 00:00"]),
            ("0 4 1 * mon", &["*-*-01 04:00", "Mon *-*-* 04:00"]),
            ("@weekly", &["Sun 00:00"]),
        ] {
            assert_eq!(translate(cron).expect(cron), expected);
            assert!(expected.iter().all(|text| Calendar::parse(text).is_ok()));
        }
        for other in ["0 24 * * *", "*/0 * * * *", "5-1 * * * *", "0 0 3 * * ?", "@reboot"] {
            assert_eq!(translate(other), None, "{other}");
        }
    }
}
