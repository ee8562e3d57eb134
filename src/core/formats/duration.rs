//! Durations in Go's syntax: `90s`, `1h30m`, `250ms`.

/// Parses a Go duration into milliseconds. Returns `None` if it is invalid, negative, or finer than
/// a millisecond.
pub fn milliseconds(text: &str) -> Option<u64> {
    let mut rest = text;
    let mut total = 0_u64;
    if rest.is_empty() {
        return None;
    }
    while !rest.is_empty() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let (number, tail) = rest.split_at(digits);
        let number: u64 = number.parse().ok()?;
        let letters = tail.bytes().take_while(u8::is_ascii_alphabetic).count();
        let (unit, tail) = tail.split_at(letters);
        let factor = match unit {
            "ms" => 1,
            "s" => 1_000,
            "m" => 60_000,
            "h" => 3_600_000,
            _ => return None,
        };
        total = total.checked_add(number.checked_mul(factor)?)?;
        rest = tail;
    }
    Some(total)
}

/// Suggests the valid spelling of a duration that has days, a fraction, spaces or long unit names.
/// The result is a sentence with a leading space, or is empty for any other text.
pub fn spelling(text: &str) -> String {
    let Some(total) =
        parse_lenient(text).filter(|total| *total > 0 && milliseconds(text).is_none())
    else {
        return String::new();
    };
    let parts = [
        (total / 3_600_000, "h"),
        (total / 60_000 % 60, "m"),
        (total / 1000 % 60, "s"),
        (total % 1000, "ms"),
    ];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let spelled = parts.map(|(count, unit)| format!("{count}{unit}")).collect::<Vec<_>>().concat();
    format!(" Write \"{spelled}\": the units are h, m, s and ms, after whole numbers.")
}

fn parse_lenient(text: &str) -> Option<u64> {
    let text: String = crate::text::trim_value(text).split_whitespace().collect();
    let mut rest = text.as_str();
    let mut total = 0_u64;
    while !rest.is_empty() {
        let (number, tail) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, tail) = tail.split_at(tail.bytes().take_while(u8::is_ascii_alphabetic).count());
        // "M" may be a month.
        let unit = if unit == "M" { unit.to_owned() } else { unit.to_lowercase() };
        let factor: u64 = match unit.as_str() {
            "ms" => 1,
            "s" | "sec" | "second" | "seconds" => 1_000,
            "m" | "min" | "minute" | "minutes" => 60_000,
            "h" | "hr" | "hour" | "hours" => 3_600_000,
            "d" | "day" | "days" => 24 * 3_600_000,
            "w" | "week" | "weeks" => 7 * 24 * 3_600_000,
            "y" | "year" | "years" => 365 * 24 * 3_600_000,
            _ => return None,
        };
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let scale = 10_u64.checked_pow(fraction.len().try_into().ok()?)?;
        let scaled: u64 = format!("{whole}{fraction}").parse().ok()?;
        total = total.checked_add(scaled.checked_mul(factor)? / scale)?;
        rest = tail;
    }
    Some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_go_durations() {
        assert_eq!(milliseconds("17520h"), Some(63_072_000_000));
        assert_eq!(milliseconds("1h30m"), Some(5_400_000));
        assert_eq!(milliseconds("250ms"), Some(250));
        for bad in ["", "5", "h", "-1h", "1.5h", "1d"] {
            assert_eq!(milliseconds(bad), None, "{bad}");
        }
    }
}
