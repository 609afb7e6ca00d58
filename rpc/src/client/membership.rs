//! The client's methods for validators, epochs, signers and slot moves.

use super::{Answer, Client};
use crate::encoding::write_hex;
use crate::methods::{
    GetEpochLinks, GetLoad, GetMembership, ListMoves, ListSigners, ListWriteRules, MAX_PAGE, Recover,
};
use crate::view::{
    EpochLinks, MembershipView, MoveList, RecoveryAccepted, SignerPage, SlotLoad, WriteRuleList,
};
use witan_types::{Epoch, GroupId};

#[expect(clippy::missing_errors_doc, reason = "every call fails like `Client::call`")]
impl Client {
    /// `chain_getEpochLinks`.
    pub async fn epoch_links(&self, from: Epoch) -> Answer<EpochLinks> {
        self.call(&GetEpochLinks { from: from.0 }).await
    }

    /// `chain_getMembership`.
    pub async fn membership(&self) -> Answer<MembershipView> {
        self.call(&GetMembership {}).await
    }

    /// `chain_listSigners`, with the largest page.
    pub async fn signers(&self, cursor: Option<String>) -> Answer<SignerPage> {
        self.call(&ListSigners { limit: Some(MAX_PAGE), cursor }).await
    }

    /// `chain_listWriteRules`.
    pub async fn write_rules(&self) -> Answer<WriteRuleList> {
        self.call(&ListWriteRules { encoding: None }).await
    }

    /// `shard_listMoves`.
    pub async fn moves(&self) -> Answer<MoveList> {
        self.call(&ListMoves {}).await
    }

    /// `shard_getLoad`.
    pub async fn slot_load(&self, group: GroupId) -> Answer<SlotLoad> {
        self.call(&GetLoad { group }).await
    }

    /// `chain_recover`, with an encoded certificate.
    pub async fn recover(&self, certificate: &[u8]) -> Answer<RecoveryAccepted> {
        self.call(&Recover { certificate: write_hex(certificate) }).await
    }
}
