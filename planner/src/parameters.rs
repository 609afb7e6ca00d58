//! Combinations of parameters that are valid, but under which part of a network cannot work.
//!
//! They cannot become errors, because chains with such parameters exist and must replay.

use std::fmt;
use witan_ledger::moves::MAX_DRAIN_MS;
use witan_types::action::REPAIRS_PROTOCOL;
use witan_types::genesis::Parameters;

/// The time that a block needs for its messages and fsyncs, even on a fast network. Milliseconds.
const DECISION_MS: u64 = 50;

/// A combination of parameters that cannot work. It displays as advice for operators. Times are in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Unworkable {
    /// `maxTimeoutMs` ends every view before it decides a block.
    ViewTimeout {
        /// The lowest value that can work.
        least_ms: u64,
    },
    /// `prepareTimeoutMs` ends before the participants' votes can arrive.
    PrepareTimeout {
        /// The lowest value that can work.
        least_ms: u64,
    },
    /// The doublings of `readTimeoutMs` use up `prepareTimeoutMs` before one is long enough for the votes.
    ReadTimeout {
        /// The lowest value at which the first attempt can work.
        least_ms: u64,
    },
    /// Half of `maxTxLifetimeMs`, which clients use, ends before a cross-shard read is decided.
    Lifetime {
        /// The lowest value that can work.
        least_ms: u64,
    },
    /// `maxDriftMs` lets one block move block time past the expiry of every new transaction.
    Drift {
        /// The highest value that can work.
        most_ms: u64,
    },
    /// `blockTimeMs` lets every drain of a move time out before the target has acknowledged the last writes. This
    /// applies below protocol version 7, where every network starts.
    Moves {
        /// The highest value that can work.
        most_ms: u64,
    },
}

/// Returns every combination of these parameters that cannot work. An empty list is no promise: slow links and disks
/// need longer timeouts. [`Parameters::check`] finds the values that are invalid.
pub fn unworkable(parameters: &Parameters) -> Vec<Unworkable> {
    let block_ms = parameters.block_time_ms.saturating_add(DECISION_MS);
    // A message waits for its receiver's next block, and the answer for its sender's.
    let round_trip_ms = block_ms.saturating_mul(2);
    let lifetime_ms = block_ms.saturating_add(round_trip_ms).saturating_mul(2);
    let drift_ms = parameters.max_tx_lifetime_ms / 2;
    let all = [
        (parameters.max_timeout_ms < block_ms, Unworkable::ViewTimeout { least_ms: block_ms }),
        (
            parameters.prepare_timeout_ms < round_trip_ms,
            Unworkable::PrepareTimeout { least_ms: round_trip_ms },
        ),
        (longest_read_ms(parameters) < round_trip_ms, Unworkable::ReadTimeout { least_ms: round_trip_ms }),
        (parameters.max_tx_lifetime_ms < lifetime_ms, Unworkable::Lifetime { least_ms: lifetime_ms }),
        (parameters.max_drift_ms > drift_ms, Unworkable::Drift { most_ms: drift_ms }),
        (MAX_DRAIN_MS < round_trip_ms, Unworkable::Moves { most_ms: MAX_DRAIN_MS / 2 - DECISION_MS }),
    ];
    all.into_iter().filter_map(|(applies, problem)| applies.then_some(problem)).collect()
}

/// The timeout of the longest attempt that a read-only transaction gets if all of them time out.
fn longest_read_ms(parameters: &Parameters) -> u64 {
    // One block notices the deadline, and the next starts the retry.
    let retry_ms = parameters.block_time_ms.saturating_mul(2);
    let (mut longest_ms, mut left_ms) = (parameters.read_timeout_ms.max(1), parameters.prepare_timeout_ms);
    while left_ms > longest_ms {
        left_ms = left_ms.saturating_sub(longest_ms.saturating_add(retry_ms));
        longest_ms = longest_ms.saturating_mul(2).min(left_ms).max(longest_ms);
    }
    longest_ms
}

impl fmt::Display for Unworkable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unworkable::ViewTimeout { least_ms } => {
                write!(
                    f,
                    "views time out before they decide a block: maxTimeoutMs must be at least {least_ms}"
                )
            }
            Unworkable::PrepareTimeout { least_ms } => write!(
                f,
                "cross-shard transactions abort before their votes arrive: at this blockTimeMs, prepareTimeoutMs must \
                 be at least {least_ms}"
            ),
            Unworkable::ReadTimeout { least_ms } => write!(
                f,
                "cross-shard reads abort before their votes arrive: at this blockTimeMs, readTimeoutMs must be at \
                 least {least_ms}"
            ),
            Unworkable::Lifetime { least_ms } => write!(
                f,
                "transactions expire before they are decided: at this blockTimeMs, maxTxLifetimeMs must be at least \
                 {least_ms}"
            ),
            Unworkable::Drift { most_ms } => write!(
                f,
                "one leader can advance block time until every new transaction has expired: at this maxTxLifetimeMs, \
                 maxDriftMs must be at most {most_ms}"
            ),
            Unworkable::Moves { most_ms } => write!(
                f,
                "below protocol version {REPAIRS_PROTOCOL}, a slot move cannot finish while its slots are being written: \
                 run that version, or keep blockTimeMs at most {most_ms}"
            ),
        }
    }
}

#[cfg(test)]
mod tests;
