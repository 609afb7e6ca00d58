//! The wall clock, and times as text.

use std::time::{Duration, UNIX_EPOCH};

/// The start of the year 10000, which RFC 3339 cannot express.
const END_OF_DATES_MS: u64 = 253_402_300_800_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Returns the time in Unix milliseconds.
pub(crate) fn unix_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().try_into().unwrap_or(u64::MAX)
}

/// Formats Unix milliseconds as an RFC 3339 time in UTC. A time beyond its range stays a number.
pub(crate) fn date(time_ms: u64) -> String {
    if time_ms >= END_OF_DATES_MS {
        return format!("{time_ms} ms after 1970");
    }
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(time_ms)).to_string()
}

/// Formats a duration with units, such as `45d 1h 30m`. Months and years have no fixed length.
pub(crate) fn span(duration_ms: u64) -> String {
    let rest = humantime::format_duration(Duration::from_millis(duration_ms % DAY_MS));
    match (duration_ms / DAY_MS, duration_ms % DAY_MS) {
        (0, _) => rest.to_string(),
        (days, 0) => format!("{days}d"),
        (days, _) => format!("{days}d {rest}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_time_can_be_shown() {
        assert_eq!(date(0), "1970-01-01T00:00:00.000Z");
        assert_eq!(date(1_798_790_466_905), "2027-01-01T08:01:06.905Z");
        assert_eq!(date(END_OF_DATES_MS - 1), "9999-12-31T23:59:59.999Z");
        assert_eq!(date(END_OF_DATES_MS), "253402300800000 ms after 1970");
        assert_eq!(date(u64::MAX), "18446744073709551615 ms after 1970");
        assert_eq!(span(5_400_000), "1h 30m");
        assert_eq!([span(45 * DAY_MS), span(DAY_MS + 1_000)], ["45d", "1d 1s"]);
        assert!(span(u64::MAX).ends_with("615ms"));
    }
}
