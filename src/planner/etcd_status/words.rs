//! Sizes and times as people say them, short enough for a column.

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// How long something takes or took, in milliseconds, by its largest unit.
pub(super) fn span(ms: i64) -> String {
    let seconds = ms.max(0) / 1000;
    let (count, unit) = if seconds < MINUTE {
        (seconds, "s")
    } else if seconds < HOUR {
        (seconds / MINUTE, "min")
    } else if seconds < DAY {
        (seconds / HOUR, "h")
    } else if seconds < 2 * DAY {
        (1, "day")
    } else {
        (seconds / DAY, "days")
    };
    format!("{count} {unit}")
}

/// When something was, seen from now.
pub(super) fn ago(at_ms: i64, now_ms: i64) -> String {
    format!("{} ago", span(now_ms - at_ms))
}

/// When something will be, seen from now.
pub(super) fn until(at_ms: i64, now_ms: i64) -> String {
    if at_ms <= now_ms {
        return "expired".to_owned();
    }
    span(at_ms - now_ms)
}

/// A size in bytes.
pub(super) fn size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let (mut whole, mut rest, mut unit) = (bytes, 0, 0);
    while whole >= 1024 && unit + 1 < UNITS.len() {
        (whole, rest) = (whole / 1024, whole % 1024);
        unit += 1;
    }
    match rest * 10 / 1024 {
        tenth if whole < 10 && tenth > 0 => format!("{whole}.{tenth} {}", UNITS[unit]),
        _ => format!("{whole} {}", UNITS[unit]),
    }
}

/// `1 node`, `2 nodes`.
pub(super) fn count(number: usize, what: &str) -> String {
    let end = if number == 1 { "" } else { "s" };
    format!("{number} {what}{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn says_times_by_their_largest_unit() {
        for (seconds, words) in [
            (0, "0 s"),
            (59, "59 s"),
            (60, "1 min"),
            (HOUR, "1 h"),
            (DAY, "1 day"),
            (730 * DAY, "730 days"),
        ] {
            assert_eq!(span(seconds * 1000), words);
        }
        assert_eq!(until(5, 5), "expired");
        assert_eq!(ago(0, 120_000), "2 min ago");
    }

    #[test]
    fn says_sizes_with_a_tenth_where_it_counts() {
        for (bytes, words) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (20 * 1024, "20 KiB"),
            (5 << 29, "2.5 GiB"),
            (8 << 30, "8 GiB"),
            (u64::MAX, "16777215 TiB"),
        ] {
            assert_eq!(size(bytes), words);
        }
    }
}
