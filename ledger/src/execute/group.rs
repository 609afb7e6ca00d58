//! The constants of a group's execution.

use crate::model::faults::{Planted, PlantedFault};
use crate::model::messages::two_phase::Expiry;
use crate::model::value::FailureReason;
use std::fmt::Debug;
use witan_types::{Account, ChainId, GroupId, Scheme, Transaction, TxId};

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
    /// The account that may force writes, which only a devnet has.
    pub(crate) forcing_account: Option<Account>,
    pub(crate) planted: Planted,
}

impl Group {
    pub(crate) fn is_root(&self) -> bool {
        self.id == GroupId::ROOT
    }

    /// Refuses forced writes from any other signer than [`Group::forcing_account`].
    pub(crate) fn check_force(&self, transaction: &Transaction) -> Result<(), FailureReason> {
        let is_allowed = match self.forcing_account {
            Some(account) => account == transaction.signer,
            None => self.planted.is(PlantedFault::ForceOutsideDevnet),
        };
        if is_allowed || !transaction.is_forced() { Ok(()) } else { Err(FailureReason::NotPermitted) }
    }

    /// The time until which a transaction is remembered by groups that did not coordinate it.
    pub(super) fn expiry_of(&self, id: TxId, expires_at_ms: u64) -> Expiry {
        Expiry { keep_until_ms: expires_at_ms.saturating_add(self.remember_ms), id }
    }
}
