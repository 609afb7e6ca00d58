//! Verification that fetches the epochs that it lacks.

use crate::epoch_proofs::{decode, prove_epoch};
use crate::error::ProofError;
use witan_ledger::{EpochLink, EpochRecord, PortableOutcome, PortableSlotProof, PortableStateProof};
use witan_light::{Checkpoint, LightError, Retired, VerifiedEntry, VerifiedOutcome, VerifiedSlot, Verifier};
use witan_rpc::{Client, EpochView, OUTCOME_PROOF_FORMAT, PROOF_FORMAT, ProofView, SLOT_PROOF_FORMAT};
use witan_types::{Epoch, GroupId, TxId, Wire as _};

/// A [`Verifier`] that fetches, verifies and caches missing epochs. Each call may use another node, and trusts none.
#[derive(Clone, Debug)]
pub struct OnlineVerifier {
    verifier: Verifier,
}

impl OnlineVerifier {
    /// Starts from what `verifier` trusts.
    pub fn new(verifier: Verifier) -> OnlineVerifier {
        OnlineVerifier { verifier }
    }

    /// Trusts the result of [`fetch_checkpoint`](crate::fetch_checkpoint), or of `witan chain epoch --group 0 --json`.
    ///
    /// # Errors
    /// If it is not an epoch of the root group, or its record does not match its hash.
    pub fn from_checkpoint(view: &EpochView) -> Result<OnlineVerifier, ProofError> {
        let checkpoint = Checkpoint { chain: view.chain, epoch: view.epoch, hash: view.hash };
        let retired = match &view.retired_epochs {
            Some(list) => Retired::Listed(list.iter().map(|it| (it.group, it.through)).collect()),
            None => Retired::Unlisted(Some(view.at.height)),
        };
        let record = EpochRecord::decode(&view.record)?;
        Ok(OnlineVerifier::new(Verifier::from_checkpoint_with(&checkpoint, &record, retired)?))
    }

    /// The underlying verifier. It verifies seals, headers and blocks after [`OnlineVerifier::learn`].
    pub fn verifier(&self) -> &Verifier {
        &self.verifier
    }

    /// Verifies a key's value or absence: the proof of [`Client::state`].
    ///
    /// # Errors
    /// If the proof is invalid or for another key, or the node does not prove its epoch.
    pub async fn verify_state(
        &mut self,
        node: &Client,
        proof: &ProofView,
        key: &[u8],
    ) -> Result<VerifiedEntry, ProofError> {
        let proof: PortableStateProof = decode(proof, PROOF_FORMAT)?;
        if proof.key.0 != key {
            return Err(ProofError::AnotherSubject("key"));
        }
        self.learn(node, proof.header.header.group, proof.header.header.epoch).await?;
        Ok(self.verifier.verify_state(&proof)?)
    }

    /// Verifies the complete contents of a slot: the proof of [`Client::slot`].
    ///
    /// # Errors
    /// If the proof is invalid or for another slot, or the node does not prove its epoch.
    pub async fn verify_slot(
        &mut self,
        node: &Client,
        proof: &ProofView,
        slot: u16,
    ) -> Result<VerifiedSlot, ProofError> {
        let proof: PortableSlotProof = decode(proof, SLOT_PROOF_FORMAT)?;
        if proof.slot != slot {
            return Err(ProofError::AnotherSubject("slot"));
        }
        self.learn(node, proof.header.header.group, proof.header.header.epoch).await?;
        Ok(self.verifier.verify_slot(&proof)?)
    }

    /// Verifies how a transaction ended in all its shards: the proof of [`Client::proved_transaction`].
    ///
    /// # Errors
    /// If the proof is invalid or for another transaction, or the node does not prove its epochs.
    pub async fn verify_outcome(
        &mut self,
        node: &Client,
        proof: &ProofView,
        id: TxId,
    ) -> Result<VerifiedOutcome, ProofError> {
        let proof: PortableOutcome = decode(proof, OUTCOME_PROOF_FORMAT)?;
        if proof.receipt.receipt.id != id {
            return Err(ProofError::AnotherSubject("transaction"));
        }
        let coordinator = &proof.receipt.header.header;
        self.learn(node, coordinator.group, coordinator.epoch).await?;
        for part in &proof.parts {
            self.learn(node, part.header.header.group, part.header.header.epoch).await?;
        }
        Ok(self.verifier.verify_outcome(&proof)?)
    }

    /// Learns an epoch, unless it is known. It waits up to 10 s for a node that has not recorded the epoch yet.
    ///
    /// # Errors
    /// If the epoch ended before the checkpoint, or the node does not prove it.
    pub async fn learn(&mut self, node: &Client, group: GroupId, epoch: Epoch) -> Result<(), ProofError> {
        self.verifier.check_not_retired(group, epoch)?;
        if self.knows(group, epoch) {
            return Ok(());
        }
        if group == GroupId::ROOT && epoch < *self.verifier.root_epochs().start() {
            return Err(LightError::BeforeTheStart(epoch).into());
        }
        let proof = prove_epoch(node, group, epoch, *self.verifier.root_epochs().start()).await?;
        // A proof carries only the latest links, and none from before a recovery.
        let target = if group == GroupId::ROOT { epoch } else { proof.record.header.header.epoch };
        self.follow_links(node, target).await?;
        if group != GroupId::ROOT {
            self.verifier.learn_epoch(&proof)?;
        }
        if self.knows(group, epoch) { Ok(()) } else { Err(ProofError::AnotherSubject("epoch")) }
    }

    fn knows(&self, group: GroupId, epoch: Epoch) -> bool {
        self.verifier.engine(group, epoch).is_some()
    }

    /// Learns the root group's epochs up to `target`. Each pass either proves a new one or fails.
    async fn follow_links(&mut self, node: &Client, target: Epoch) -> Result<(), ProofError> {
        while *self.verifier.root_epochs().end() < target {
            let from = *self.verifier.root_epochs().end();
            let page = node.epoch_links(from).await?;
            for link in &page.links {
                self.verifier.learn_root_epoch(&EpochLink::decode(&link.0)?)?;
            }
            if *self.verifier.root_epochs().end() == from {
                let unknown = LightError::UnknownEpoch(GroupId::ROOT, target);
                return Err(page.recovered.map_or(unknown.into(), ProofError::RootRecovered));
            }
        }
        Ok(())
    }
}
