//! The limit on the bytes that a node's strict reads add to the ledger. Callers need no key, so no quota applies to them.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use witan_rpc::RpcError;

const MINUTE: Duration = Duration::from_secs(60);

/// A token bucket that holds one minute's bytes, and allows debt because a read's size is known only afterwards.
#[derive(Debug)]
pub(crate) struct Budget {
    /// 0 stands for no limit.
    bytes_per_minute: u64,
    /// The time at which the bucket is full again.
    full_at: Mutex<Instant>,
}

impl Budget {
    pub(crate) fn new(bytes_per_minute: u64) -> Budget {
        Budget { bytes_per_minute, full_at: Mutex::new(Instant::now()) }
    }

    /// Charges bytes, unless the bucket is empty.
    pub(super) fn take(&self, now: Instant, bytes: usize) -> Result<(), RpcError> {
        let full_at = *self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        match full_at.saturating_duration_since(now + MINUTE).as_millis() {
            0 => {
                self.charge(now, bytes);
                Ok(())
            }
            debt_ms => {
                Err(RpcError::ReadBudgetExhausted { retry_after_ms: debt_ms.try_into().unwrap_or(u64::MAX) })
            }
        }
    }

    pub(super) fn charge(&self, now: Instant, bytes: usize) {
        let micros =
            (MINUTE.as_micros() * bytes as u128).checked_div(self.bytes_per_minute.into()).unwrap_or(0);
        let mut full_at = self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        *full_at = now.max(*full_at) + Duration::from_micros(micros.try_into().unwrap_or(u64::MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_debt_blocks_reads_until_it_is_repaid_and_idle_time_saves_one_minute_at_most() {
        let (budget, unlimited) = (Budget::new(6_000), Budget::new(0));
        let now = Instant::now() + 10 * MINUTE;
        assert_eq!(budget.take(now, 5_000), Ok(()));
        assert_eq!(budget.take(now, 1_200), Ok(()));
        assert_eq!(budget.take(now, 1), Err(RpcError::ReadBudgetExhausted { retry_after_ms: 2_000 }));
        assert_eq!(budget.take(now + Duration::from_secs(2), 1), Ok(()));
        unlimited.charge(now, 1 << 40);
        assert_eq!(unlimited.take(now, 1), Ok(()));
    }
}
