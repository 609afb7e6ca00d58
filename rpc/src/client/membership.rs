//! The client's methods for validators, epochs and signers.

use super::{Answer, Client};
use crate::encoding::write_hex;
use crate::methods::{GetEpochLinks, GetMembership, ListSigners, MAX_PAGE, Recover};
use crate::view::{EpochLinks, MembershipView, RecoveryAccepted, SignerPage};
use witan_types::Epoch;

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

    /// `chain_recover`, with an encoded certificate.
    pub async fn recover(&self, certificate: &[u8]) -> Answer<RecoveryAccepted> {
        self.call(&Recover { certificate: write_hex(certificate) }).await
    }
}
