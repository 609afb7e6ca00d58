//! The pipeline's statements under a remote key: seal shares and batch acknowledgements.

use super::Pipeline;
use crate::context::Step;
use crate::event::Now;
use crate::signer::SignerView;
use borsh::BorshDeserialize as _;
use std::sync::Arc;
use witan_consensus::engine::Unsigned;
use witan_consensus::guard::SEAL_WINDOW;
use witan_ledger::Store;
use witan_types::{BatchName, Domain, Epoch, Height, Outcome, Role, SealShare, SecretKey, Signature};

/// The remote signer's latest refusal, until a later block is sealed or the epoch ends.
#[derive(Debug)]
pub(super) struct Refusal {
    epoch: Epoch,
    /// The executed height at the time.
    height: Height,
    /// Whether the group waits for a block or a seal.
    is_group_waiting: bool,
}

impl<S: Store> Pipeline<S> {
    pub(crate) fn set_signer(&mut self, signer: Option<Arc<SignerView>>) {
        self.cx.signer = signer;
    }

    pub(crate) fn on_refusal(&mut self) {
        let (epoch, height) = (self.cx.members.instance().epoch, self.cx.ledger.tip().height);
        self.refusal = Some(Refusal { epoch, height, is_group_waiting: false });
    }

    /// Runs after every event.
    pub(crate) fn review_refusal(&mut self, now: Now) {
        let refusal = self
            .refusal
            .take()
            .filter(|it| it.epoch == self.cx.members.instance().epoch && self.sealed() <= it.height);
        self.refusal = refusal.map(|it| Refusal {
            is_group_waiting: self.has_work(now) || self.sealed() < self.cx.ledger.tip().height,
            ..it
        });
    }

    /// Whether the group must do without this member's signature. A refused member may be refused for the rest of the
    /// epoch, so it counts as missing while the group waits in vain. That lets operators recover a group that needs it.
    pub(crate) fn cannot_sign(&self) -> bool {
        self.cx.lacks_signer() || self.refusal.as_ref().is_some_and(|it| it.is_group_waiting)
    }

    /// Whether this member cannot sign although a connected signer holds its key.
    pub(crate) fn is_refused(&self) -> bool {
        let holds_key =
            |(signer, (_, key)): (&Arc<SignerView>, (_, &SecretKey))| signer.keys.contains(&key.public());
        self.cannot_sign() && self.cx.signer.as_ref().zip(self.cx.members.signer()).is_some_and(holds_key)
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
