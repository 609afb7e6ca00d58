//! Latency histograms, in microseconds.

use hdrhistogram::Histogram;
use std::time::Duration;

/// The upper bound. Longer latencies are clamped.
const MAX_US: u64 = 600_000_000;

/// Creates an empty histogram with three significant digits.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, MAX_US, 3).expect("the bounds are valid")
}

/// Converts a latency to microseconds, with the histogram's minimum of 1.
pub(crate) fn micros(latency: Duration) -> u64 {
    witan_checks::micros(latency).max(1)
}
