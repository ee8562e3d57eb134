//! Human-readable sizes, durations and counts, short enough for a table column.

const MINUTE: i64 = 60;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Formats a duration, rounded down to its largest unit.
pub fn duration(ms: i64) -> String {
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

/// The time since `at_ms`, such as `2 min ago`.
pub fn ago(at_ms: i64, now_ms: i64) -> String {
    format!("{} ago", duration(now_ms - at_ms))
}

/// The time left until `at_ms`, or `expired`.
pub fn until(at_ms: i64, now_ms: i64) -> String {
    if at_ms <= now_ms {
        return "expired".to_owned();
    }
    duration(at_ms - now_ms)
}

/// Formats a size in binary units.
pub fn size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];
    let mut whole = bytes;
    let mut rest = 0;
    let mut unit = 0;
    while whole >= 1024 && unit + 1 < UNITS.len() {
        rest = whole % 1024;
        whole /= 1024;
        unit += 1;
    }
    match rest * 10 / 1024 {
        tenth if whole < 10 && tenth > 0 => format!("{whole}.{tenth} {}", UNITS[unit]),
        _ => format!("{whole} {}", UNITS[unit]),
    }
}

/// `1 node`, `2 nodes`.
pub fn count(number: usize, noun: &str) -> String {
    let suffix = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_durations_to_their_largest_unit() {
        for (seconds, expected) in [
            (0, "0 s"),
            (59, "59 s"),
            (60, "1 min"),
            (HOUR, "1 h"),
            (DAY, "1 day"),
            (730 * DAY, "730 days"),
        ] {
            assert_eq!(duration(seconds * 1000), expected);
        }
        assert_eq!(until(5, 5), "expired");
        assert_eq!(ago(0, 120_000), "2 min ago");
    }

    #[test]
    fn shows_one_decimal_for_single_digit_sizes() {
        for (bytes, expected) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (20 * 1024, "20 KiB"),
            (5 << 29, "2.5 GiB"),
            (8 << 30, "8 GiB"),
            (u64::MAX, "16777215 TiB"),
        ] {
            assert_eq!(size(bytes), expected);
        }
    }
}
