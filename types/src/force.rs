//! Forced writes, which copy another network's state into a devnet. See "Forced writes" in `docs/protocol.md`.

use crate::account::Account;
use crate::codec::{bounded, bounded_bytes, encoded_length};
use crate::contract::state_owner;
use crate::genesis::Genesis;
use crate::transaction::{Key, MAX_VALUE_BYTES, Op, Transaction, TransactionError, check_ttl};
use borsh::{BorshDeserialize, BorshSerialize};

/// The maximum number of items in a force-written list. More items would exceed the size limit of a value, because even
/// an empty item takes four bytes for its length prefix.
pub const MAX_FORCED_ITEMS: usize = MAX_VALUE_BYTES / size_of::<u32>();

/// The value of an [`Op::Force`].
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum ForcedValue {
    /// A byte string.
    Bytes(#[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")] Vec<u8>),
    /// A list of at least one item, oldest first.
    List(#[borsh(deserialize_with = "bounded::<MAX_FORCED_ITEMS, _, _>")] Vec<Vec<u8>>),
    /// A counter.
    Counter(i128),
    /// A byte string with a TTL.
    Expiring {
        /// The bytes.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        bytes: Vec<u8>,
        /// The TTL in milliseconds, from the time of the block that writes the value.
        ttl_ms: u64,
    },
}

impl ForcedValue {
    /// Applies the limits of ordinary writes to this value: rejects an oversized value, an empty list or an invalid
    /// TTL.
    fn check(&self) -> Result<(), TransactionError> {
        let size = match self {
            ForcedValue::Bytes(bytes) => bytes.len(),
            ForcedValue::List(items) if items.is_empty() => return Err(TransactionError::EmptyList),
            ForcedValue::List(_) => encoded_length(self),
            ForcedValue::Counter(_) => 0,
            ForcedValue::Expiring { bytes, ttl_ms } => check_ttl(*ttl_ms).map(|()| bytes.len())?,
        };
        if size > MAX_VALUE_BYTES { Err(TransactionError::ValueTooLarge(size)) } else { Ok(()) }
    }
}

impl Genesis {
    /// The only account that may force writes: the first in `balances`. `None` unless this is a devnet.
    pub fn forcing_account(&self) -> Option<Account> {
        self.balances.first().filter(|_| self.devnet).map(|it| it.account)
    }
}

impl Transaction {
    /// Whether the transaction contains a forced write.
    pub fn is_forced(&self) -> bool {
        self.ops.iter().any(is_forced)
    }
}

fn is_forced(op: &Op) -> bool {
    matches!(op, Op::Force { .. } | Op::ForceContract { .. })
}

/// Rejects a transaction that combines forced writes with checks or other kinds of ops.
pub(crate) fn check_alone(transaction: &Transaction) -> Result<(), TransactionError> {
    let is_alone = || transaction.checks.is_empty() && transaction.ops.iter().all(is_forced);
    if !transaction.is_forced() || is_alone() { Ok(()) } else { Err(TransactionError::ForceAlone) }
}

/// Validates a forced write. It must not change a balance, because the total supply is fixed, nor a contract's
/// descriptor or code, because those must match each other.
pub(crate) fn check_write(key: &Key, value: &ForcedValue) -> Result<(), TransactionError> {
    let is_allowed = if state_owner(key).is_some() {
        matches!(value, ForcedValue::Bytes(_))
    } else if key.0.starts_with(b"@") {
        let owner = key.owner().and_then(|owner| owner.parse::<Account>().ok());
        owner.is_some_and(|owner| key.owner() == Some(&owner.to_string()) && *key != Key::balance_of(&owner))
    } else {
        true
    };
    if is_allowed { value.check() } else { Err(TransactionError::ForbiddenKey(key.clone())) }
}

#[cfg(test)]
mod tests;
