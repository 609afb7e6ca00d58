//! The constants of a group's execution.

use crate::model::faults::Planted;
use crate::model::messages::two_phase::Expiry;
use std::fmt::Debug;
use witan_types::{ChainId, GroupId, Scheme, TxId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) chain: ChainId,
    pub(crate) id: GroupId,
    /// The scheme of users' signatures.
    pub(crate) scheme: Scheme,
    /// The time after its expiry for which another group's transaction is remembered, in milliseconds. It never changes,
    /// or a forgotten transaction could pass for a new one.
    pub(crate) remember_ms: u64,
    pub(crate) max_tx_lifetime_ms: u64,
    pub(crate) planted: Planted,
}

impl Group {
    pub(crate) fn is_root(&self) -> bool {
        self.id == GroupId::ROOT
    }

    /// The time until which a transaction is remembered by groups that did not coordinate it.
    pub(super) fn expiry_of(&self, id: TxId, expires_at_ms: u64) -> Expiry {
        Expiry { keep_until_ms: expires_at_ms.saturating_add(self.remember_ms), id }
    }
}
