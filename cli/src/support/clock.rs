//! The wall clock.

use std::time::UNIX_EPOCH;

/// Returns the time in Unix milliseconds.
pub(crate) fn unix_ms() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().try_into().unwrap_or(u64::MAX)
}
