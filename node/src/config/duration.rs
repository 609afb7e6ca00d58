//! Durations as settings and the command line write them.

use std::time::Duration;

/// Parses a duration such as `500ms`, `60s`, `1d` or `1h30m`. It must be a whole number of milliseconds that fits a `u64`.
///
/// # Errors
/// If it is not.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let invalid = || format!("{text:?}: expected a number with ms, s, m, h or d, such as 60s or 1h30m");
    let too_long = || format!("the duration {text:?} is too long");
    let starts_term = |before: u8, next: u8| next.is_ascii_digit() && !matches!(before, b'0'..=b'9' | b'.');
    let mut total = Duration::ZERO;
    // The terms are added here, because humantime's own sum can panic at the end of its range.
    for term in text.trim().as_bytes().chunk_by(|before, next| !starts_term(*before, *next)) {
        let term = String::from_utf8_lossy(term);
        // humantime has further units, among them `M` for a month, which would pass for a minute.
        if !["", "ms", "s", "m", "h", "d"].contains(&term.trim_matches(|it: char| !it.is_alphabetic())) {
            return Err(invalid());
        }
        let part = match humantime::parse_duration(&term) {
            Ok(part) => part,
            // humantime counts milliseconds in nanoseconds, which overflow sooner.
            Err(humantime::DurationError::NumberOverflow) => {
                let millis = term.strip_suffix("ms").and_then(|number| number.parse().ok());
                let is_fraction = term.contains('.');
                Duration::from_millis(millis.ok_or_else(|| if is_fraction { invalid() } else { too_long() })?)
            }
            Err(_) => return Err(invalid()),
        };
        total = total.saturating_add(part);
    }
    if text.trim().is_empty() {
        Err(invalid())
    } else if total > Duration::from_millis(u64::MAX) {
        Err(too_long())
    } else if !total.subsec_nanos().is_multiple_of(1_000_000) {
        Err(format!("the duration {text:?} is not a whole number of milliseconds"))
    } else {
        Ok(total)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_number_and_a_unit() {
        for (text, millis) in [
            ("0", 0),
            ("0s", 0),
            ("500ms", 500),
            ("60s", 60_000),
            ("1.5s", 1_500),
            ("2m", 120_000),
            ("1h", 3_600_000),
            ("1h30m", 5_400_000),
            ("1h 30m", 5_400_000),
            ("1d", 86_400_000),
            ("18446744073709551615ms", u64::MAX),
            ("18446744073709551s", u64::MAX / 1_000 * 1_000),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for bad in ["", " ", "s", "60", "-1s", "1 0s", "soon", "1M"] {
            assert!(parse_duration(bad).unwrap_err().contains("expected a number with"), "{bad}");
        }
        assert!(parse_duration("0.5ms").unwrap_err().contains("whole number of milliseconds"));
    }

    #[test]
    fn a_duration_beyond_the_range_is_an_error() {
        for text in [
            "99999999999999999999s",
            "18446744073709552s",
            "18446744073709551615h",
            "18446744073709551615s1000ms",
        ] {
            assert!(parse_duration(text).unwrap_err().contains("too long"), "{text}");
        }
    }
}
