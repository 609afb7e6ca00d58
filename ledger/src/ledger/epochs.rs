//! A ledger's epoch, its recovery, and the checks that keep unwanted transactions out of the mempool.

use super::Ledger;
use crate::model::configuration::Terms;
use crate::model::records::Record;
use crate::model::rules::Rule;
use crate::model::value::FailureReason;
use crate::store::Store;
use crate::tables::directory::Directory;
use crate::tables::recovery::{Certificate, ImposedEpoch, RecoveryRecord, RootProof, SignedRecovery};
use std::sync::Arc;
use witan_types::{Account, Action, Envelope, Header, Transaction};

impl<S: Store> Ledger<S> {
    /// The terms of the latest block's epoch, and the block before that epoch's first.
    pub fn epoch(&self) -> (&Terms, &Header) {
        (self.state.epochs().terms(), self.state.epochs().base())
    }

    /// The terms of the next epoch, if the latest block has ended its own. No further block of that epoch may execute.
    pub fn next_epoch(&self) -> Option<&Terms> {
        self.state.epochs().next()
    }

    /// The network's membership as of the latest block. Only the root group's ledger has more than genesis.
    pub fn directory(&self) -> &Arc<Directory> {
        self.state.directory()
    }

    /// Completes the ledger of a shard that was added after genesis, with what the root group says of its start. Call it
    /// after every [`Ledger::open`] of such a shard.
    #[must_use]
    pub fn founded(mut self, directory: &Directory) -> Ledger<S> {
        self.state.found(directory);
        self
    }

    /// Whether execution ignores an envelope, because a later epoch of its source has been heard.
    pub fn is_retired(&self, envelope: &Envelope) -> bool {
        self.state.is_fenced(envelope)
    }

    /// Verifies a recovery of the root group against the operators and the roster of the latest block.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    pub fn certify_recovery(&self, signed: &SignedRecovery) -> Result<ImposedEpoch, String> {
        signed.verify(
            self.state.group().chain,
            &self.state.policy().authority(),
            self.state.group().scheme,
        )?;
        let SignedRecovery { certificate, generation } = signed.clone();
        let roster =
            self.state.policy().roster_after(&Action::recover(certificate.recovery.clone(), generation))?;
        let key = Record::Configuration.key();
        let proof = self.entry(&key).zip(self.trees.window().prove(self.tip.height, &key));
        let proof = proof.map(|(entry, path)| RootProof { entry, path });
        let record = RecoveryRecord { certificate, protocol: roster.protocol, proof };
        Ok(ImposedEpoch { record, generation })
    }

    /// [`Ledger::certify_recovery`] for a recovery without a generation.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    #[deprecated(note = "use `Ledger::certify_recovery`")]
    pub fn certify(&self, certificate: &Certificate) -> Result<RecoveryRecord, String> {
        self.certify_recovery(&certificate.clone().into()).map(|imposed| imposed.record)
    }

    /// Makes the next block the first of an imposed epoch. The tip must be the recovery's last kept block.
    pub fn impose_epoch(&mut self, imposed: ImposedEpoch) {
        self.imposed = Some(imposed);
    }

    /// [`Ledger::impose_epoch`] for a recovery without a generation.
    #[deprecated(note = "use `Ledger::impose_epoch`")]
    pub fn impose(&mut self, recovery: RecoveryRecord) {
        self.impose_epoch(recovery.into());
    }

    /// The generation of the group's latest recovery that has a block, or 0.
    pub fn generation(&self) -> u32 {
        self.state.epochs().generation()
    }

    /// Checks whether a signer with `pending` transactions in the mempool may add this one at block time `now_ms`.
    /// Execution decides for good.
    ///
    /// # Errors
    /// The reason for which it would fail.
    pub fn permits(
        &self,
        transaction: &Transaction,
        now_ms: u64,
        pending: impl FnOnce() -> usize,
    ) -> Result<(), FailureReason> {
        self.state.group().check_force(transaction)?;
        let access = self.state.access();
        // Even a failed upgrade in a block locks out releases of version 1.
        let is_first_upgrade = !self.state.epochs().has(Rule::Epochs)
            && matches!(transaction.action(), Some(Action::Upgrade { .. }));
        if is_first_upgrade && !self.state.policy().authority().accounts.contains(&transaction.signer) {
            return Err(FailureReason::NotPermitted);
        }
        let is_open = !access.is_restricted() && access.budget().is_none();
        if is_open && !access.has_signers() {
            return access.check_writes(transaction);
        }
        if !self.state.group().is_root() {
            return access.check(transaction, now_ms, pending(), self.state.epochs().protocol());
        }
        // The approvals of others always fail, but would still fill blocks.
        if is_open || self.governs(transaction.signer) { Ok(()) } else { Err(FailureReason::NotPermitted) }
    }

    /// Whether an account is an operator, a validator or the rebalancer. Only the root group's ledger can tell.
    pub fn governs(&self, account: Account) -> bool {
        let directory = self.state.directory();
        self.state.policy().authority().accounts.contains(&account)
            || directory.rebalancer().is_some_and(|it| it.account == account)
            || directory.validators().iter().any(|it| it.key == account.0)
    }

    /// The protocol version that a transaction needs, if the epoch runs an older one. An upgrade needs none, but
    /// releases from before it cannot decode it.
    pub fn lacks_protocol(&self, transaction: &Transaction) -> Option<u32> {
        Some(transaction.protocol()).filter(|needed| self.state.epochs().protocol() < *needed)
    }
}
