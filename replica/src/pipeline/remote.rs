//! The pipeline's statements under a remote key: seal shares and batch acknowledgements.

use super::Pipeline;
use crate::context::Step;
use crate::signer::SignerView;
use borsh::BorshDeserialize as _;
use std::sync::Arc;
use witan_consensus::engine::Unsigned;
use witan_consensus::guard::SEAL_WINDOW;
use witan_ledger::Store;
use witan_types::{BatchName, Domain, Height, Outcome, Role, SealShare, Signature};

impl<S: Store> Pipeline<S> {
    pub(crate) fn set_signer(&mut self, signer: Option<Arc<SignerView>>) {
        self.cx.signer = signer;
    }

    pub(crate) fn on_refusal(&mut self) {
        self.refused_at = Some((self.cx.members.instance().epoch, self.cx.ledger.tip().height));
    }

    /// Whether the group must do without this member's signature. A refused member may be refused for the rest of the
    /// epoch, so it counts as missing until a later block is sealed. That lets operators recover a group that needs it.
    pub(crate) fn cannot_sign(&self) -> bool {
        let is_current =
            |(epoch, height)| epoch == self.cx.members.instance().epoch && self.sealed() <= height;
        self.cx.lacks_signer() || self.refused_at.is_some_and(is_current)
    }

    /// The statements that wait for the signer, given a durable seal at height `stable`.
    pub(crate) fn unsigned(&self, stable: Height) -> impl Iterator<Item = Unsigned> {
        let shares = self.sealing.unsigned(stable.saturating_add(SEAL_WINDOW)).map(Outcome::signing_bytes);
        let batches = self.batches.unsigned().map(|name| name.signing_bytes(&self.cx.members.holders()));
        shares.chain(batches).map(Unsigned::from)
    }

    /// Handles the signer's answer to one of [`Pipeline::unsigned`] in this epoch.
    pub(crate) fn on_signed(
        &mut self,
        step: &mut Step,
        domain: Domain,
        statement: &[u8],
        signature: Option<Signature>,
    ) {
        let signed = self.cx.members.own_index().zip(signature);
        if domain.role == Role::Batch {
            if let Ok(name) = BatchName::try_from_slice(statement) {
                self.batches.on_signed(&self.cx, step, &mut self.pool, name, signed);
            }
        } else if let Ok(outcome) = Outcome::try_from_slice(statement)
            && let Some((proposer, (validator, signature))) = self.sealing.take_unsigned(&outcome).zip(signed)
        {
            let share = SealShare { outcome, validator, signature };
            self.sealing.add_own(share.clone());
            self.send_share(step, proposer, share);
            self.seal_ready(step);
        }
    }
}
