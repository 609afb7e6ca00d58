//! The open budget: one token bucket per shard for all unlisted signers.
//!
//! Replicas admit and propose while the bucket is not empty. Execution allows an overdraft, because a leader cannot foresee
//! every charge. The rules are in docs/protocol.md, "The open budget".

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::encoded_length;
use witan_types::contract::MAX_FUEL;
use witan_types::{Key, Op, Signature, Transaction, Wire};

/// The largest budget, which JSON numbers hold exactly.
pub(super) const MAX_BYTES_PER_MINUTE: u64 = 1 << 40;
/// The charge for an op's index entries and its share of the receipt.
const OP_BYTES: usize = 256;
/// History copies a list of up to 64 KiB once in 32 appends.
const APPEND_BYTES: usize = 2_048;
/// The fuel that is charged as one byte.
const FUEL_PER_BYTE: u64 = 64;
const MINUTE_MS: u128 = 60_000;

/// A token bucket that holds one minute's bytes. Its balance can be negative, so any charge fits any rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct OpenBudget {
    bytes_per_minute: u64,
    /// The Unix milliseconds at which the bucket is full, times the rate. This scale needs no rounding.
    full_at: u128,
}

impl Wire for OpenBudget {
    const MAX_BYTES: usize = 8 + 16;
}

impl OpenBudget {
    /// A full bucket.
    pub fn new(bytes_per_minute: u64) -> OpenBudget {
        OpenBudget { bytes_per_minute, full_at: 0 }
    }

    /// The part of a transaction's charge that does not depend on state.
    pub fn base_charge(transaction: &Transaction) -> usize {
        let of_op = |op: &Op| match op {
            Op::Append { .. } => APPEND_BYTES,
            _ => OP_BYTES + OpenBudget::fuel_charge(op.fuel().unwrap_or(0).min(MAX_FUEL)),
        };
        encoded_length(transaction)
            + size_of::<Signature>()
            + transaction.ops.iter().map(of_op).sum::<usize>()
    }

    pub(crate) fn fuel_charge(fuel: u64) -> usize {
        usize::try_from(fuel / FUEL_PER_BYTE).unwrap_or(usize::MAX)
    }

    /// The charge for a key that a contract writes, which equals that for a put.
    pub(crate) fn write_charge(key: &Key, value: Option<&[u8]>) -> usize {
        OP_BYTES + key.0.len() + value.map_or(0, <[u8]>::len)
    }

    /// The refill rate, which is also the capacity.
    pub fn bytes_per_minute(&self) -> u64 {
        self.bytes_per_minute
    }

    /// The bucket after a charge.
    #[must_use]
    pub fn charged(self, bytes: usize, now_ms: u64) -> OpenBudget {
        let full_at = self.full_at.max(self.scaled(now_ms)).saturating_add(bytes as u128 * MINUTE_MS);
        OpenBudget { full_at, ..self }
    }

    /// Whether the balance is zero or less.
    pub fn is_empty(&self, now_ms: u64) -> bool {
        self.lacks_minutes(1, now_ms)
    }

    /// Whether the debt has reached one minute's bytes.
    pub(crate) fn is_overdrawn(&self, now_ms: u64) -> bool {
        self.lacks_minutes(2, now_ms)
    }

    fn lacks_minutes(&self, minutes: u128, now_ms: u64) -> bool {
        self.full_at.saturating_sub(self.scaled(now_ms))
            >= minutes * MINUTE_MS * u128::from(self.bytes_per_minute)
    }

    fn scaled(&self, time_ms: u64) -> u128 {
        u128::from(time_ms) * u128::from(self.bytes_per_minute)
    }
}

/// The limit that a transaction of an unlisted signer counts against.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Meter {
    /// The open budget.
    Budget,
    /// Each replica's own limit on gets without checks. Execution cannot tell those from the strict reads of validators.
    Reads,
}
