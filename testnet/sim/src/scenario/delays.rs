//! Ranges of the random delays, in microseconds.

use std::ops::RangeInclusive;

/// The delay range of each kind of operation.
#[derive(Clone, Debug)]
pub(crate) struct Delays {
    /// Message latency, excluding the hardware model's distance and bandwidth.
    pub(crate) latency: RangeInclusive<u64>,
    /// A disk sync.
    pub(crate) sync: RangeInclusive<u64>,
    /// A buffered write, without a sync.
    pub(crate) write: RangeInclusive<u64>,
    /// Delay until the host learns of a disk or network event.
    pub(crate) notification: RangeInclusive<u64>,
}

impl Delays {
    /// Wide ranges, to explore many interleavings.
    pub(crate) const WIDE: Delays =
        Delays { latency: 500..=15_000, sync: 200..=5_000, write: 50..=2_000, notification: 10..=2_000 };
    /// Realistic values for a good machine. Latency is constant, so messages stay in order.
    pub(crate) const REALISTIC: Delays =
        Delays { latency: 60..=60, sync: 300..=1_500, write: 100..=1_000, notification: 10..=60 };
}
