//! Values, entries and receipts.

#[cfg(test)]
mod tests;

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use witan_types::codec::{bounded, bounded_bytes, encode_onto};
use witan_types::contract::CallFailure;
use witan_types::force::ForcedValue;
use witan_types::genesis::MAX_GROUPS;
use witan_types::transaction::{MAX_OPS, MAX_VALUE_BYTES};
use witan_types::{Account, GroupId, Hash, Height, Key, Op, Transaction, TxId, Wire, sha256, sha256_each};

/// The most items a list may have; its bytes are bounded by [`MAX_VALUE_BYTES`] too.
pub const MAX_LIST_ITEMS: usize = 16_384;

/// The most bytes that a group keeps under one reserved key.
pub const MAX_RECORD_BYTES: usize = 768 * 1024;

/// The approximate memory of a list item's allocation, beyond its encoding.
pub(crate) const ITEM_OVERHEAD: usize = 32;

/// The domain prefix of an entry's hash.
const ENTRY: &[u8] = b"witan entry";
/// The domain prefix of a receipt's hash.
const RECEIPT: &[u8] = b"witan receipt";

fn hashed_text<T: BorshSerialize>(domain: &[u8], value: &T) -> Vec<u8> {
    // Enough for most values.
    let mut text = Vec::with_capacity(512);
    text.extend_from_slice(domain);
    encode_onto(value, &mut text);
    text
}

/// A typed value.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Value {
    /// What put wrote.
    Bytes(#[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")] Vec<u8>),
    /// What append built, oldest first.
    List(#[borsh(deserialize_with = "bounded::<MAX_LIST_ITEMS, _, _>")] Vec<Vec<u8>>),
    /// What add counted.
    Counter(i128),
    /// An account's balance.
    Balance(u128),
    /// Part of a group's tables, under a reserved key. No transaction reads or writes it.
    Record(#[borsh(deserialize_with = "bounded_bytes::<MAX_RECORD_BYTES, _>")] Vec<u8>),
    /// Bytes that were put with a TTL.
    Expiring {
        /// The bytes.
        #[borsh(deserialize_with = "bounded_bytes::<MAX_VALUE_BYTES, _>")]
        bytes: Vec<u8>,
        /// The block time from which the key is absent; Unix milliseconds.
        expires_at_ms: u64,
    },
}

impl Value {
    /// The value that a forced write stores at block time `now_ms`.
    pub(crate) fn forced(value: &ForcedValue, now_ms: u64) -> Value {
        match value.clone() {
            ForcedValue::Bytes(bytes) => Value::Bytes(bytes),
            ForcedValue::List(items) => Value::List(items),
            ForcedValue::Counter(count) => Value::Counter(count),
            ForcedValue::Expiring { bytes, ttl_ms } => {
                Value::Expiring { bytes, expires_at_ms: now_ms.saturating_add(ttl_ms) }
            }
        }
    }

    /// Bytes of its encoding: [`MAX_VALUE_BYTES`] bounds those of a list.
    pub(crate) fn size(&self) -> usize {
        let length = size_of::<u32>();
        let content = match self {
            Value::Bytes(bytes) | Value::Record(bytes) => length + bytes.len(),
            Value::Expiring { bytes, .. } => length + bytes.len() + size_of::<u64>(),
            Value::List(items) => length + items.iter().map(|item| Value::item_size(item)).sum::<usize>(),
            Value::Counter(_) | Value::Balance(_) => size_of::<u128>(),
        };
        // One byte for the type's tag.
        1 + content
    }

    /// About how many bytes of memory it takes beside its encoding. Short items make a list far larger than it is on the wire.
    pub(crate) fn overhead(&self) -> usize {
        match self {
            Value::List(items) => ITEM_OVERHEAD * items.len(),
            Value::Bytes(_)
            | Value::Counter(_)
            | Value::Balance(_)
            | Value::Record(_)
            | Value::Expiring { .. } => 0,
        }
    }

    /// Bytes by which an item makes the encoding of its list longer.
    pub(crate) fn item_size(item: &[u8]) -> usize {
        size_of::<u32>() + item.len()
    }
}

/// When a key was last written: (slot incarnation: 32 bits, height: 64 bits, index in block: 32 bits), ascending, so a
/// moved or deleted key never repeats one. After a recovery, its generation replaces a lower incarnation. 0 stands for
/// absent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Version(pub u128);

impl Version {
    /// The version of a write by the `index`-th transaction of the block at `height`.
    pub fn new(incarnation: u32, height: Height, index: u32) -> Version {
        Version((u128::from(incarnation) << 96) | (u128::from(height) << 32) | u128::from(index))
    }

    /// The height of the block that wrote it.
    pub fn height(self) -> Height {
        #[expect(clippy::cast_possible_truncation, reason = "the middle 64 bits are wanted")]
        let height = (self.0 >> 32) as u64;
        height
    }
}

/// A key's value with its version.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Entry {
    /// The value.
    pub value: Value,
    /// When it was written.
    pub version: Version,
}

impl Entry {
    /// The block time from which the key is absent, if it has a TTL; Unix milliseconds.
    pub fn expires_at_ms(&self) -> Option<u64> {
        if let Value::Expiring { expires_at_ms, .. } = self.value { Some(expires_at_ms) } else { None }
    }

    /// Whether the key counts as absent in a block of this time, although it may still be stored.
    pub fn has_expired(&self, time_ms: u64) -> bool {
        self.expires_at_ms().is_some_and(|at_ms| at_ms <= time_ms)
    }

    /// The hash that the Merkle tree's leaf commits to, beside the key.
    pub fn hash(&self) -> Hash {
        sha256(&[&hashed_text(ENTRY, self)])
    }

    /// The [`Entry::hash`] of each, many at once.
    pub(crate) fn hash_each(entries: &[&Entry]) -> Vec<Hash> {
        sha256_each(entries, |entry| hashed_text(ENTRY, *entry))
    }

    /// Bytes of its encoding.
    pub fn size(&self) -> usize {
        size_of::<Version>() + self.value.size()
    }

    /// About how many bytes of memory it takes.
    pub(crate) fn memory(&self) -> usize {
        self.size() + self.value.overhead()
    }
}

impl Wire for Entry {
    const MAX_BYTES: usize = MAX_RECORD_BYTES + 32;
}

/// Why a transaction executed without effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum FailureReason {
    /// A check did not hold.
    CheckFailed,
    /// A transfer of more than the balance.
    InsufficientBalance,
    /// An op on a value of another type.
    WrongType,
    /// A counter, balance or list out of its range, or too many expiring keys.
    Overflow,
    /// Gets returned more than `MAX_READ_BYTES`.
    ReadTooLarge,
    /// A write that the signer may not make.
    ForbiddenKey,
    /// An approval by an account that is none of the operators.
    NotAnOperator,
    /// An approval of a change that does not make the next version.
    StaleVersion,
    /// An approval of a change that can't be.
    BadChange,
    /// The network admits only listed signers, and this one is not listed.
    NotPermitted,
    /// The signer has used up its quota for this minute, or a validator has rejoined too often.
    QuotaExceeded,
    /// A bounded add whose result is outside its bounds.
    OutOfBounds,
    /// A renewal of a key that is absent or has expired.
    KeyAbsent,
    /// A deploy, an upgrade or a call failed. [`TransactionOutcome::CallFailed`] has the details.
    CallFailed,
}

impl FailureReason {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            FailureReason::CheckFailed => "CHECK_FAILED",
            FailureReason::InsufficientBalance => "INSUFFICIENT_BALANCE",
            FailureReason::WrongType => "WRONG_TYPE",
            FailureReason::Overflow => "OVERFLOW",
            FailureReason::ReadTooLarge => "READ_TOO_LARGE",
            FailureReason::ForbiddenKey => "FORBIDDEN_KEY",
            FailureReason::NotAnOperator => "NOT_AN_OPERATOR",
            FailureReason::StaleVersion => "STALE_VERSION",
            FailureReason::BadChange => "BAD_CHANGE",
            FailureReason::NotPermitted => "NOT_PERMITTED",
            FailureReason::QuotaExceeded => "QUOTA_EXCEEDED",
            FailureReason::OutOfBounds => "OUT_OF_BOUNDS",
            FailureReason::KeyAbsent => "KEY_ABSENT",
            FailureReason::CallFailed => "CALL_FAILED",
        }
    }
}

/// The reason for which a cross-shard transaction was aborted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum AbortReason {
    /// Its keys stayed locked until it expired, or too many transactions were waiting for a retry.
    Conflict,
    /// Not every group answered in time.
    Deadline,
    /// It failed at a participant.
    Failed(FailureReason),
}

impl AbortReason {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            AbortReason::Conflict => "CONFLICT",
            AbortReason::Deadline => "DEADLINE",
            AbortReason::Failed(reason) => reason.name(),
        }
    }
}

/// What a get returned.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Read {
    /// Which key.
    pub key: Key,
    /// What it held then, the transaction's earlier ops included.
    pub entry: Option<Entry>,
}

/// How an executed transaction ended.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum TransactionOutcome {
    /// All of it happened.
    Applied {
        /// The results of its gets and contract ops, in order.
        #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")]
        reads: Vec<Read>,
    },
    /// Nothing of it happened.
    Failed {
        /// Why.
        reason: FailureReason,
    },
    /// Nothing of it happened in any group.
    Aborted {
        /// Why.
        reason: AbortReason,
    },
    /// One of several checks failed, and nothing of it happened. Protocol version 5 records this in place of a failure
    /// or an abort with [`FailureReason::CheckFailed`].
    CheckFailed {
        /// The index of the check in the transaction.
        check: u8,
        /// Whether it failed at a participant, which makes this an abort.
        aborted: bool,
    },
    /// A deploy, an upgrade or a call failed, and nothing of the transaction happened.
    CallFailed {
        /// The op and the cause.
        failure: CallFailure,
        /// Whether it failed at a participant, which makes this an abort.
        aborted: bool,
    },
}

impl TransactionOutcome {
    /// The name of the reason for which the transaction had no effect; `None` if it was applied.
    pub fn reason(&self) -> Option<&'static str> {
        match self {
            TransactionOutcome::Applied { .. } => None,
            TransactionOutcome::Failed { reason } => Some(reason.name()),
            TransactionOutcome::Aborted { reason } => Some(reason.name()),
            TransactionOutcome::CheckFailed { .. } => Some(FailureReason::CheckFailed.name()),
            TransactionOutcome::CallFailed { .. } => Some(FailureReason::CallFailed.name()),
        }
    }

    /// Whether the coordinator gave the transaction up because of another group.
    pub fn is_abort(&self) -> bool {
        matches!(
            self,
            TransactionOutcome::Aborted { .. }
                | TransactionOutcome::CheckFailed { aborted: true, .. }
                | TransactionOutcome::CallFailed { aborted: true, .. }
        )
    }

    /// The outcome as protocol versions before 5 record it.
    #[must_use]
    pub fn without_check(self) -> TransactionOutcome {
        let reason = FailureReason::CheckFailed;
        match self {
            TransactionOutcome::CheckFailed { aborted: false, .. } => TransactionOutcome::Failed { reason },
            TransactionOutcome::CheckFailed { .. } => {
                TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) }
            }
            other => other,
        }
    }

    /// The index of the check that failed, if the outcome records it.
    pub fn failed_check(&self) -> Option<u8> {
        if let TransactionOutcome::CheckFailed { check, .. } = self { Some(*check) } else { None }
    }

    /// The contract op that failed, if one did.
    pub fn failed_call(&self) -> Option<CallFailure> {
        if let TransactionOutcome::CallFailed { failure, .. } = self { Some(*failure) } else { None }
    }

    /// The results of its gets and contract ops, in order.
    pub(crate) fn reads(&self) -> &[Read] {
        match self {
            TransactionOutcome::Applied { reads } => reads,
            _ => &[],
        }
    }
}

/// A participant of a transaction, with the position of the decision in its channel. It has applied the decision once its
/// cursor has passed that position.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Participant {
    /// The group.
    pub group: GroupId,
    /// The place of the decision in the channel from the coordinator.
    pub place: u64,
}

/// A coordinator's decision, as sent to one participant.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SentDecision {
    /// To whom it was sent.
    pub to: Participant,
    /// Whether it is to commit.
    pub commits: bool,
}

/// The record of an executed transaction in its block.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Receipt {
    /// Which transaction.
    pub id: TxId,
    /// When it expires: how long its id must be remembered. Unix milliseconds.
    pub expires_at_ms: u64,
    /// Its place among all that the block executed: messages of other groups, then decisions that were due, then
    /// transactions.
    pub index: u32,
    /// How it ended.
    pub outcome: TransactionOutcome,
    /// The groups that took part beside the coordinator's. None if no other group did.
    #[borsh(deserialize_with = "bounded::<MAX_GROUPS, _, _>")]
    pub participants: Vec<Participant>,
}

impl Receipt {
    /// The leaf of the block's receipts root.
    pub fn hash(&self) -> Hash {
        sha256(&[&hashed_text(RECEIPT, self)])
    }

    /// The receipts root of a block with these receipts.
    pub fn root_of(receipts: &[Receipt]) -> Hash {
        witan_types::merkle_list::root(&Receipt::hash_each(receipts))
    }

    /// The [`Receipt::hash`] of each, many at once.
    pub(crate) fn hash_each(receipts: &[Receipt]) -> Vec<Hash> {
        sha256_each(receipts, |receipt| hashed_text(RECEIPT, receipt))
    }
}

impl Wire for Receipt {
    const MAX_BYTES: usize = 1024 * 1024;
}

/// The accounts that a transaction concerns.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Parties {
    /// Who signed it.
    pub signer: Account,
    /// The distinct recipients of its transfers and the contracts that it uses, without the signer.
    pub recipients: BTreeSet<Account>,
}

impl Parties {
    /// Those of a transaction.
    pub fn of(transaction: &Transaction) -> Parties {
        let signer = transaction.signer;
        let paid = transaction.ops.iter().filter_map(|op| match op {
            Op::Transfer { to, .. } | Op::ForceContract { contract: to, .. } => Some(*to),
            _ => op.contract(&signer),
        });
        Parties { signer, recipients: paid.filter(|to| *to != signer).collect() }
    }
}
