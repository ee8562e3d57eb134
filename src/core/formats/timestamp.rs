//! The format of every timestamp in messages, attributes and reports.

use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Formats milliseconds since the Unix epoch as RFC 3339 in UTC, in whole seconds:
/// `2026-12-21T09:30:00Z`.
///
/// A value outside the years 0 to 9999, which only a broken clock or file produces, is returned as
/// a number.
pub fn rfc3339(at_ms: i64) -> String {
    let at = OffsetDateTime::from_unix_timestamp(at_ms.div_euclid(1000)).ok();
    at.and_then(|at| at.format(&Rfc3339).ok()).unwrap_or_else(|| at_ms.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_whole_seconds_in_utc() {
        assert_eq!(rfc3339(1_795_233_599_999), "2026-11-21T03:59:59Z");
        assert_eq!(rfc3339(-1), "1969-12-31T23:59:59Z");
        assert_eq!(rfc3339(i64::MAX), i64::MAX.to_string());
    }
}
