//! Counters that transfers move amounts between, across shards. They always sum to zero.
//!
//! The transfers are grouped into rounds, each with counters of its own. Within a round, every amount is a different
//! power of two, and a counter is either debited or credited. A view thus shows exactly which transfers it includes.

use serde::{Deserialize, Serialize};
use witan_types::{Key, Op};

/// The transfers in a round. Their sum stays exact in JSON.
pub(crate) const ROUND: u64 = 50;
/// The number of debited counters in a round, and also of credited ones.
pub(crate) const ACCOUNTS: u8 = 4;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) number: u64,
    pub(crate) from: u8,
    pub(crate) to: u8,
}

impl Transfer {
    /// Every third transfer uses three-phase commit, and is refused until the network is upgraded.
    pub(crate) fn checks(&self) -> Vec<witan_types::Check> {
        (self.number % 3 == 2).then_some(witan_types::Check::ThreePhase).into_iter().collect()
    }

    pub(crate) fn round(self) -> u64 {
        self.number / ROUND
    }

    pub(crate) fn amount(self) -> i64 {
        1 << (self.number % ROUND)
    }

    /// The debit and the credit, each with its key.
    pub(crate) fn entries(self) -> [(String, i64); 2] {
        [(debited(self.round(), self.from), -self.amount()), (credited(self.round(), self.to), self.amount())]
    }

    pub(crate) fn ops(self) -> Vec<Op> {
        self.entries().map(|(key, delta)| Op::Add { key: Key(key.into_bytes()), delta: delta.into() }).into()
    }
}

/// The prefix of a round's counters. The mirrors do not follow it.
pub(crate) fn prefix(round: u64) -> String {
    format!("bank/{round}/")
}

pub(crate) fn keys(round: u64) -> Vec<String> {
    (0..ACCOUNTS).flat_map(|account| [debited(round, account), credited(round, account)]).collect()
}

fn debited(round: u64, account: u8) -> String {
    format!("{}from/{account}", prefix(round))
}

fn credited(round: u64, account: u8) -> String {
    format!("{}to/{account}", prefix(round))
}
