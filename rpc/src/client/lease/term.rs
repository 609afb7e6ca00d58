//! The local times at which a lease is renewed and lost.

use std::time::Duration;
use tokio::time::Instant;

/// The period that one confirmed write of a lease covers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Term {
    pub(super) sent: Instant,
    /// The wall clock at `sent`, in Unix milliseconds.
    pub(super) sent_ms: u64,
    /// The time of the block that applied the write, from which the TTL counts.
    pub(super) block_ms: u64,
    pub(super) ttl: Duration,
}

impl Term {
    /// How far block time was behind the wall clock. It can catch up in a single block, so this part of the TTL is void.
    pub(super) fn lag(&self) -> Duration {
        Duration::from_millis(self.sent_ms.saturating_sub(self.block_ms))
    }

    fn length(&self) -> Duration {
        self.ttl.saturating_sub(self.lag())
    }

    pub(super) fn renew_at(&self) -> Instant {
        self.sent + self.length() / 3
    }

    /// The last tenth of the TTL is a margin for clock skew, and for the holder to stop.
    pub(super) fn lost_at(&self) -> Instant {
        self.sent + self.length().saturating_sub(self.ttl / 10)
    }

    pub(super) fn end(&self) -> Instant {
        self.sent + self.length()
    }

    pub(super) fn remaining(&self) -> Duration {
        self.end().saturating_duration_since(Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds_to_renewal_loss_and_end(block_ms: u64) -> [u64; 3] {
        let term = Term { sent: Instant::now(), sent_ms: 100_000, block_ms, ttl: Duration::from_secs(30) };
        [term.renew_at(), term.lost_at(), term.end()].map(|at| (at - term.sent).as_secs())
    }

    #[test]
    fn a_backdated_block_shortens_the_term() {
        assert_eq!(seconds_to_renewal_loss_and_end(88_000), [6, 15, 18]);
        assert_eq!(seconds_to_renewal_loss_and_end(0), [0, 0, 0]);
    }

    #[test]
    fn a_later_block_does_not_lengthen_the_term() {
        assert_eq!(seconds_to_renewal_loss_and_end(100_000), [10, 27, 30]);
        assert_eq!(seconds_to_renewal_loss_and_end(u64::MAX), [10, 27, 30]);
    }
}
