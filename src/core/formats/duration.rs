//! Durations such as `90s`, `1h 30m` and `365d`.

/// Returns `None` if the duration is invalid, negative, or finer than a millisecond. `M` is
/// refused, because it would be a month where minutes are usually meant.
pub fn milliseconds(text: &str) -> Option<u64> {
    let duration = humantime::parse_duration(text).ok().filter(|_| !text.contains('M'))?;
    let is_whole = duration.subsec_nanos() % 1_000_000 == 0;
    duration.as_millis().try_into().ok().filter(|_| is_whole)
}

/// The duration as etcd and step-ca read it, with `h` as the largest unit. A text in that syntax is
/// unchanged, because files on hosts contain it. Returns `None` beyond Go's limit of 292 years.
pub fn go_syntax(text: &str) -> Option<String> {
    let total = milliseconds(text).filter(|total| *total <= i64::MAX.unsigned_abs() / 1_000_000)?;
    let mut units = text.split(|character: char| character.is_ascii_digit());
    if units.all(|unit| ["", "ms", "s", "m", "h"].contains(&unit)) {
        return Some(text.to_owned());
    }
    Some(in_largest_unit(total))
}

/// Formats milliseconds in Go's syntax, with the largest unit that divides them.
pub fn in_largest_unit(total: u64) -> String {
    let mut units = [(3_600_000, "h"), (60_000, "m"), (1000, "s")].into_iter();
    let (size, unit) = units.find(|(size, _)| total.is_multiple_of(*size)).unwrap_or((1, "ms"));
    format!("{}{unit}", total / size)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_durations() {
        assert_eq!(milliseconds("17520h"), Some(63_072_000_000));
        assert_eq!(milliseconds("1h30m"), Some(5_400_000));
        assert_eq!(milliseconds("250ms"), Some(250));
        for bad in ["", "5", "h", "-1h", "10M", "1500us"] {
            assert_eq!(milliseconds(bad), None, "{bad}");
        }
    }

    #[test]
    fn converts_only_what_go_would_not_read() {
        for (text, expected) in [
            ("60m0s", "60m0s"),
            ("365d", "8760h"),
            ("1.5h", "90m"),
            ("1h 30min", "90m"),
            ("2 weeks", "336h"),
            ("24h\n", "24h"),
        ] {
            assert_eq!(go_syntax(text).as_deref(), Some(expected));
        }
        assert_eq!([go_syntax("300y"), go_syntax("2629800h")], [None, None]);
    }
}
