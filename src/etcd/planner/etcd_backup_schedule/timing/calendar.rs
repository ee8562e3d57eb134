//! Calendar expressions of systemd (systemd.time(7)), accepted and rejected as systemd 252 does.

use time::{Date, Month};

use super::time_zone;

pub(crate) const WEEKDAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// Names that stand for an expression. The misspelling is systemd's.
const SHORTHANDS: [(&[&str], &str); 8] = [
    (&["minutely"], "*:*"),
    (&["hourly"], "*:0"),
    (&["daily"], "0:0"),
    (&["weekly"], "Mon"),
    (&["monthly"], "*-1"),
    (&["quarterly"], "1,4,7,10-1"),
    (&["semiannually", "semi-annually", "biannually", "bi-annually"], "1,7-1"),
    (&["yearly", "annually", "anually"], "1-1"),
];

const SECOND_US: i64 = 1_000_000;
const DAY_MINUTES: i64 = 24 * 60;

/// systemd's limit on the entries of one comma-separated list.
const MAX_ENTRIES: usize = 241;

/// Why systemd rejects an expression.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "it does not have the form \"[weekdays] [year-month-day] [hour:minute[:second]] [time \
         zone]\""
    )]
    Syntax,
    #[error("the weekdays are invalid; ranges run from Mon to Sun, as in \"Mon..Fri,Sun\"")]
    Weekdays,
    #[error("\"{text}\" is not a valid {unit}")]
    Field { unit: &'static str, text: String },
    #[error("\"{0}\" is not a time zone")]
    TimeZone(String),
}

/// A field of an expression, and the values that it can have.
#[derive(Clone, Copy, PartialEq)]
struct Unit {
    name: &'static str,
    min: i64,
    max: i64,
}

const fn unit(name: &'static str, min: i64, max: i64) -> Unit {
    Unit { name, min, max }
}

const YEAR: Unit = unit("year", 1970, 2199);
const MONTH: Unit = unit("month", 1, 12);
const DAY: Unit = unit("day", 1, 31);
/// After `~`: 1 is the last day of the month.
const DAY_FROM_END: Unit = unit("day from the end of the month", 1, 31);
const HOUR: Unit = unit("hour", 0, 23);
const MINUTE: Unit = unit("minute", 0, 59);
/// In microseconds.
const SECOND: Unit = unit("second", 0, 60 * SECOND_US - 1);

/// `start[..end][/step]`. The step of a single value is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    start: i64,
    end: Option<i64>,
    step: i64,
}

impl Entry {
    fn parse(text: &str, unit: Unit) -> Option<Self> {
        let (range, step) = split(text, "/");
        let (start, end) = split(range, "..");
        let bound = |text| {
            number(text, unit).map(|value| match value {
                0..70 if unit == YEAR => value + 2000,
                70..100 if unit == YEAR => value + 1900,
                _ => value,
            })
        };
        let start = bound(start)?;
        let end = match end {
            Some(end) => Some(bound(end)?),
            None => None,
        };
        let step = match (step, end) {
            (Some(step), _) => number(step, unit).filter(|step| *step > 0)?,
            (None, Some(end)) if unit == SECOND => {
                (end - start >= SECOND_US).then_some(SECOND_US)?
            }
            (None, Some(_)) => 1,
            (None, None) => 0,
        };
        Some(match end {
            Some(end) if end < start => return None,
            Some(end) if end - start < step => Self { start, end: None, step: 0 },
            _ => Self { start, end: end.map(|end| end - (end - start) % step), step },
        })
    }

    /// A step must lead to a second value within the limits.
    fn is_within_limits(self, unit: Unit, max: i64) -> bool {
        let other = match self.end {
            Some(end) => end,
            None if unit == DAY_FROM_END => self.start - self.step,
            None => self.start + self.step,
        };
        let limits = unit.min..=max;
        limits.contains(&self.start) && limits.contains(&other)
    }

    fn matches(self, value: i64, unit: Unit) -> bool {
        let is_within = match self.end {
            _ if self.step == 0 => return value == self.start,
            Some(end) => (self.start..=end).contains(&value),
            None if unit == DAY_FROM_END => value <= self.start,
            None => value >= self.start,
        };
        is_within && (value - self.start) % self.step == 0
    }
}

fn split<'a>(text: &'a str, separator: &str) -> (&'a str, Option<&'a str>) {
    let parts = text.split_once(separator);
    parts.map_or((text, None), |(left, right)| (left, Some(right)))
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Seconds may have a fraction, which is rounded to microseconds. systemd stores the result in an
/// `int`.
fn number(text: &str, unit: Unit) -> Option<i64> {
    let (whole, fraction) = split(text, ".");
    if !is_digits(whole) || fraction.is_some_and(|digits| unit != SECOND || !is_digits(digits)) {
        return None;
    }
    let mut value = i64::from(whole.parse::<i32>().ok()?);
    if unit == SECOND {
        let tenths_us = format!("{:0<7.7}", fraction.unwrap_or_default());
        value = value * SECOND_US + (tenths_us.parse::<i64>().ok()? + 5) / 10;
    }
    i32::try_from(value).ok().map(i64::from)
}

/// The entries of one field; none for `*`.
struct Field(Unit, Vec<Entry>);

impl Field {
    fn parse(text: &str, unit: Unit) -> Result<Self, Error> {
        if text == "*" {
            return Ok(Self(unit, Vec::new()));
        }
        let invalid = || Error::Field { unit: unit.name, text: text.to_owned() };
        let entries = text.split(',').map(|entry| Entry::parse(entry, unit));
        let entries: Option<Vec<Entry>> = entries.collect();
        let entries = entries.filter(|entries| entries.len() <= MAX_ENTRIES);
        let mut entries = entries.ok_or_else(invalid)?;
        entries.sort_unstable();
        entries.dedup();
        let mut max = unit.max;
        for entry in &entries {
            // systemd lowers the limit again for each entry: "~28" is valid, and "~1,26" is not.
            if unit == DAY_FROM_END {
                max -= 3;
            }
            if !entry.is_within_limits(unit, max) {
                return Err(invalid());
            }
        }
        Ok(Self(unit, entries))
    }

    fn matches(&self, value: i64) -> bool {
        self.1.is_empty() || self.1.iter().any(|entry| entry.matches(value, self.0))
    }

    fn values(&self) -> impl Iterator<Item = i64> {
        (self.0.min..=self.0.max).filter(|value| self.matches(*value))
    }
}

/// A valid expression. Its seconds are checked and not kept.
pub(crate) struct Calendar {
    /// From Monday to Sunday.
    weekdays: [bool; 7],
    year: Field,
    month: Field,
    day: Field,
    hour: Field,
    minute: Field,
    /// The time zone, unless it is the host's own or UTC, which every host knows.
    pub(crate) time_zone: Option<String>,
}

impl Calendar {
    /// Parses the value of `OnCalendar=`, which systemd trims.
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let text = text.trim_matches(' ');
        let Some((event, last)) = text.rsplit_once(' ') else {
            return Self::event(text);
        };
        if last.eq_ignore_ascii_case("UTC") {
            return Self::event(event);
        }
        if time_zone::is_known(last) {
            let time_zone = Some(last.to_owned());
            return Self::event(event).map(|event| Self { time_zone, ..event });
        }
        Self::event(text).map_err(|error| {
            let is_word = last.starts_with(|letter: char| letter.is_ascii_alphabetic());
            if is_word && Self::event(event).is_ok() {
                Error::TimeZone(last.to_owned())
            } else {
                error
            }
        })
    }

    /// Parses an expression without its time zone.
    fn event(text: &str) -> Result<Self, Error> {
        if text.is_empty() {
            return Err(Error::Syntax);
        }
        let is_named = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(text));
        let shorthand = SHORTHANDS.iter().find(|(names, _)| is_named(names));
        let (weekdays, rest) = weekdays(shorthand.map_or(text, |(_, text)| text))?;
        let instant = rest.strip_prefix('@').map(timestamp).transpose()?;
        let rest = instant.as_deref().unwrap_or(rest);
        let (date, time) = match word(rest) {
            ("", _) => ("*-*", ""),
            (first, _) if first.contains(':') => ("*-*", rest),
            parts => parts,
        };
        let (months, day, day_unit) = match (date.rsplit_once('~'), date.rsplit_once('-')) {
            (Some((months, day)), _) => (months, day, DAY_FROM_END),
            (None, Some((months, day))) => (months, day, DAY),
            (None, None) => return Err(Error::Syntax),
        };
        let (year, month) = months.split_once('-').unwrap_or(("*", months));
        let time = if time.is_empty() { "0:0" } else { time };
        let (hour, rest) = time.split_once(':').ok_or(Error::Syntax)?;
        let (minute, second) = split(rest, ":");
        Field::parse(second.unwrap_or("0"), SECOND)?;
        Ok(Self {
            weekdays,
            year: Field::parse(year, YEAR)?,
            month: Field::parse(month, MONTH)?,
            day: Field::parse(day, day_unit)?,
            hour: Field::parse(hour, HOUR)?,
            minute: Field::parse(minute, MINUTE)?,
            time_zone: None,
        })
    }

    /// The days on which it elapses, as Julian day numbers.
    fn days(&self) -> impl Iterator<Item = i64> {
        // Dates and weekdays repeat every 28 years, so two cycles contain every gap.
        let is_needed = |year: &i64| !self.year.1.is_empty() || (2000..=2056).contains(year);
        let years = self.year.values().filter(is_needed);
        let months = years.flat_map(|year| self.month.values().map(move |month| (year, month)));
        let starts = months.filter_map(|(year, month)| {
            let month = Month::try_from(u8::try_from(month).ok()?).ok()?;
            Date::from_calendar_date(i32::try_from(year).ok()?, month, 1).ok()
        });
        let days = starts.flat_map(move |start| {
            let length = i64::from(start.month().length(start.year()));
            let from_end = self.day.0 == DAY_FROM_END;
            (1..=length)
                .filter(move |day| self.day.matches(if from_end { length + 1 - day } else { *day }))
                .map(move |day| i64::from(start.to_julian_day()) + day - 1)
        });
        // Julian day 0 is a Monday.
        days.filter(|day| usize::try_from(day % 7).is_ok_and(|weekday| self.weekdays[weekday]))
    }

    /// Whether no date matches it, as with 30 February.
    pub(crate) fn never_elapses(&self) -> bool {
        self.days().next().is_none()
    }

    /// The year after which it stops, if it names one.
    pub(crate) fn last_year(&self) -> Option<i64> {
        let is_open = |entry: &Entry| entry.end.is_none() && entry.step > 0;
        let ends = !self.year.1.is_empty() && !self.year.1.iter().any(is_open);
        if ends { self.year.values().last() } else { None }
    }

    /// The longest time between two runs, to the minute; `None` if it does not repeat.
    pub(crate) fn longest_gap_s(&self) -> Option<i64> {
        let of_hour = |hour: i64| self.minute.values().map(move |minute| hour * 60 + minute);
        let minutes: Vec<i64> = self.hour.values().flat_map(of_hour).collect();
        let days: Vec<i64> = self.days().collect();
        let longest = |values: &[i64]| values.windows(2).map(|pair| pair[1] - pair[0]).max();
        let span = minutes.last()? - minutes.first()?;
        let overnight = longest(&days).map(|days| days * DAY_MINUTES - span);
        longest(&minutes).max(overnight).map(|minutes| minutes * 60)
    }

    /// The average time between two runs. `None` if they are all on one day.
    pub(crate) fn mean_gap_s(&self) -> Option<u64> {
        let days: Vec<i64> = self.days().collect();
        let runs = (days.len().checked_sub(1)?)
            * self.hour.values().count()
            * self.minute.values().count();
        (days.last()?.abs_diff(days[0]) * 86_400).checked_div(runs as u64)
    }
}

/// The first word, and what follows the spaces after it.
fn word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
    (word, rest.trim_start_matches(' '))
}

/// The weekdays at the start of an expression, and the rest of it.
fn weekdays(text: &str) -> Result<([bool; 7], &str), Error> {
    let weekday = |name: &str| {
        let matches =
            |day: &&str| day.eq_ignore_ascii_case(name) || day[..3].eq_ignore_ascii_case(name);
        WEEKDAYS.iter().position(matches)
    };
    if !text.starts_with(|letter: char| letter.is_ascii_alphabetic()) {
        let is_word = !text.starts_with(' ');
        return is_word.then_some(([true; 7], text)).ok_or(Error::Syntax);
    }
    text.get(..3).and_then(weekday).ok_or(Error::Syntax)?;
    let (ranges, rest) = word(text);
    let mut days = [false; 7];
    for range in ranges.trim_suffix(',').split(',') {
        let ends = range.split_once("..").or_else(|| range.split_once('-'));
        let (first, last) = ends.unwrap_or((range, range));
        let ends = weekday(first).zip(weekday(last));
        let (first, last) = ends.filter(|(first, last)| first <= last).ok_or(Error::Weekdays)?;
        days[first..=last].fill(true);
    }
    Ok((days, rest))
}

/// The date and time of `@seconds`.
fn timestamp(seconds: &str) -> Result<String, Error> {
    let seconds = seconds.trim_start_matches(' ').parse().ok();
    let at = seconds.and_then(|seconds| time::OffsetDateTime::from_unix_timestamp(seconds).ok());
    let at = at.filter(|at| at.year() >= 1970).ok_or(Error::Syntax)?;
    Ok(format!("{} {}:{}", at.date(), at.hour(), at.minute()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_exactly_what_systemd_accepts() {
        let lines = include_str!("calendar_verdicts.txt").lines();
        let verdicts = lines.filter(|line| !line.starts_with('#'));
        let differs = |line: &&str| {
            let (verdict, text) = line.split_once(' ').expect("a verdict and an expression");
            Calendar::parse(text).is_ok() != (verdict == "valid")
        };
        assert_eq!(verdicts.filter(differs).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn finds_the_longest_gap() {
        const HOUR_S: i64 = 3600;
        const DAY_S: i64 = 24 * HOUR_S;
        for (text, gap_s) in [
            ("minutely", Some(60)),
            ("*:0/30", Some(1800)),
            ("*-*-* *:0/45:00", Some(2700)),
            ("0/6:00", Some(6 * HOUR_S)),
            ("1,23:00", Some(22 * HOUR_S)),
            ("9..17:00 UTC", Some(16 * HOUR_S)),
            ("Mon..Fri 04:00", Some(3 * DAY_S)),
            ("Sun *-*-1..7", Some(35 * DAY_S)),
            ("Mon *-05~07/1", Some(371 * DAY_S)),
            ("*-*~1", Some(31 * DAY_S)),
            ("*-*-31", Some(61 * DAY_S)),
            ("quarterly", Some(92 * DAY_S)),
            ("*-02-29", Some(1461 * DAY_S)),
            ("2030-*-* 04:00", Some(DAY_S)),
            ("2030-01-01", None),
            ("*-02-30", None),
        ] {
            let calendar = Calendar::parse(text).expect(text);
            assert_eq!(calendar.longest_gap_s(), gap_s, "{text}");
        }
    }
}
