//! The contents of two-phase commit's messages.

use crate::model::slots::{SlotMap, slot_of};
use crate::model::transaction::{MAX_KEYS, keys};
use crate::model::value::{FailureReason, Read};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::contract::CallFailure;
use witan_types::transaction::MAX_OPS;
use witan_types::{GroupId, Key, Transaction, TxId, Wire};

/// A participant's vote.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Answer {
    /// Checked and locked until the decision.
    Yes {
        /// What the gets of its part return, in order.
        #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")]
        reads: Vec<Read>,
    },
    /// Nothing is held here.
    No {
        /// Why.
        refusal: Refusal,
    },
}

/// Why a participant votes no.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Refusal {
    /// A lock or a claim stands in the way: a later attempt may go through.
    Conflict,
    /// Its part would fail.
    Failed(FailureReason),
    /// There is no room for it now, or it is asked at a wrong time: a later attempt may go through.
    Full,
    /// The check with this index fails, and the transaction has several.
    CheckFailed(u8),
    /// A contract op of its part fails.
    CallFailed(CallFailure),
}

/// How the coordinator ends an attempt.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Decision {
    /// All voted yes: apply, and release.
    Commit,
    /// Release; another attempt may follow.
    Abort,
    /// Release; no attempt follows, so the transaction claims nothing any more.
    GiveUp,
    /// Another transaction stood in the way of this one in some group. Release, and claim what was locked: the next attempt
    /// follows soon, and is not to meet younger ones here.
    StepBack,
}

impl Decision {
    /// Whether another attempt may follow.
    pub(crate) fn allows_retry(self) -> bool {
        matches!(self, Decision::Abort | Decision::StepBack)
    }
}

/// The group of each slot that a transaction uses, by ascending slot.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Route(#[borsh(deserialize_with = "bounded::<MAX_KEYS, _, _>")] Vec<(u16, GroupId)>);

impl Wire for Route {
    const MAX_BYTES: usize = 4 + 6 * MAX_KEYS;
}

impl Route {
    /// The route of a transaction under a slot map.
    pub fn of(transaction: &Transaction, map: &SlotMap) -> Route {
        let slots: BTreeSet<u16> = keys(transaction).map(|key| slot_of(&key)).collect();
        Route(slots.into_iter().map(|slot| (slot, map.owner_of_slot(slot))).collect())
    }

    /// Whether any slot has another owner in `map`.
    pub(crate) fn differs_from(&self, map: &SlotMap) -> bool {
        self.0.iter().any(|(slot, group)| map.owner_of_slot(*slot) != *group)
    }

    /// The group that handles a key, if the route names its slot.
    pub fn owner(&self, key: &Key) -> Option<GroupId> {
        let at = self.0.binary_search_by_key(&slot_of(key), |(slot, _)| *slot).ok()?;
        self.0.get(at).map(|(_, group)| *group)
    }
}

/// The most ended transactions in one record or chunk.
pub(crate) const MAX_ENDED_AT_ONCE: usize = 4_096;

/// When a transaction is forgotten.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Expiry {
    /// In blocks above this time; Unix milliseconds.
    pub keep_until_ms: u64,
    /// The transaction.
    pub id: TxId,
}
