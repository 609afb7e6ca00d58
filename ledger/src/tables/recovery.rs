//! The evidence for a recovery. A root group without a quorum cannot execute approvals, so its recovery is a certificate
//! that every node verifies against the state after the last kept block.

mod generation;

pub use generation::{ImposedEpoch, SignedRecovery};

use crate::model::configuration::{Configuration, EpochRecord, Terms};
use crate::model::records::Record;
use crate::model::value::{Entry, Value};
use crate::tree::StateProof;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{
    Account, Action, ChainId, Change, ChangeKind, GroupId, Op, Operators, Recovery, Scheme, SealedHeader,
    Signature, SignedTransaction, Transaction, Wire,
};

/// The accounts that approve changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Authority {
    /// The accounts.
    pub accounts: Vec<Account>,
    /// The number of them that must approve a change.
    pub threshold: usize,
}

impl Authority {
    /// The operators or, if there are none, all members of the root group's epoch. Those could change anything by
    /// replacing their binaries, so this gives them no new power.
    pub fn of(operators: &Operators, root: &EpochRecord) -> Authority {
        if !operators.is_empty() {
            return Authority { accounts: operators.accounts.clone(), threshold: operators.threshold.into() };
        }
        let accounts = root.members.iter().map(|member| Account(member.validator.key)).collect();
        Authority { accounts, threshold: root.members.len() }
    }
}

/// A recovery of the root group with its approvals. Its methods assume generation 0: see
/// [`SignedRecovery`].
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Certificate {
    /// The recovery.
    pub recovery: Recovery,
    /// Exactly the required number of approvers in ascending order, each with its signature on
    /// [`Certificate::approval`]. The list becomes part of the state, so nobody must be able to derive another valid one.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub approvals: Vec<(Account, Signature)>,
}

impl Wire for Certificate {
    const MAX_BYTES: usize = Change::MAX_BYTES + 4 + MAX_VALIDATORS * (32 + 64);
}

impl Certificate {
    /// The change that it certifies. It has no version, since it names the block that it follows.
    pub fn change(&self) -> Change {
        self.change_in(0)
    }

    fn change_in(&self, generation: u32) -> Change {
        Change { version: 0, kind: ChangeKind::Action(Action::recover(self.recovery.clone(), generation)) }
    }

    /// The transaction that an approver signs. It is already expired, so it can never execute.
    pub fn approval(&self, chain: ChainId, signer: Account) -> Transaction {
        self.approval_in(0, chain, signer)
    }

    fn approval_in(&self, generation: u32, chain: ChainId, signer: Account) -> Transaction {
        let ops = vec![Op::Approve { change: self.change_in(generation) }];
        Transaction { chain, signer, salt: 0, expires_at_ms: 0, checks: Vec::new(), ops }
    }

    /// Verifies that it recovers the root group, and that enough of `authority` have signed it.
    ///
    /// # Errors
    /// The reason, as a sentence for users.
    pub fn verify(&self, chain: ChainId, authority: &Authority, scheme: Scheme) -> Result<(), String> {
        self.verify_in(0, chain, authority, scheme)
    }

    fn verify_in(
        &self,
        generation: u32,
        chain: ChainId,
        authority: &Authority,
        scheme: Scheme,
    ) -> Result<(), String> {
        if self.recovery.group != GroupId::ROOT {
            return Err("only the root group is recovered by a certificate".into());
        }
        if !self.approvals.is_sorted_by(|one, next| one.0 < next.0) {
            return Err("its approvals are repeated or not in ascending order".into());
        }
        for (signer, signature) in &self.approvals {
            let signed = SignedTransaction {
                transaction: self.approval_in(generation, chain, *signer),
                signature: *signature,
            };
            if !authority.accounts.contains(signer) || !signed.verify(scheme) {
                return Err(format!("the approval of {signer} is invalid or not an operator's"));
            }
        }
        match self.approvals.len() {
            count if count == authority.threshold => Ok(()),
            count => Err(format!("it has {count} approvals instead of {}", authority.threshold)),
        }
    }
}

/// An imposed epoch, which the root group keeps so that nodes can replay the chain across it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct RecoveryRecord {
    /// The recovery. A shard's has no approvals, because the root group executed them.
    pub certificate: Certificate,
    /// The epoch's protocol version.
    pub protocol: u32,
    /// For the root group: the proof of who the operators were.
    pub proof: Option<RootProof>,
}

/// The configuration after the root group's last kept block, with its path to that block's state root.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct RootProof {
    /// The entry of [`Record::Configuration`].
    pub entry: Entry,
    /// Its path.
    pub path: StateProof,
}

impl Wire for RecoveryRecord {
    const MAX_BYTES: usize = Certificate::MAX_BYTES + Configuration::MAX_BYTES + StateProof::MAX_BYTES + 64;
}

impl RecoveryRecord {
    /// The terms of the imposed epoch.
    pub fn terms(&self) -> Terms {
        Terms::of_recovery(&self.certificate.recovery, self.protocol)
    }

    /// Whether the operators of the state after `base` approved this recovery of the root group. The caller has verified
    /// the seal of `base`, whose epoch is `before`.
    pub fn follows(&self, base: &SealedHeader, before: &EpochRecord, scheme: Scheme) -> bool {
        self.follows_in(0, base, before, scheme)
    }

    fn follows_in(&self, generation: u32, base: &SealedHeader, before: &EpochRecord, scheme: Scheme) -> bool {
        let (outcome, recovery) = (&base.seal.outcome, &self.certificate.recovery);
        let Some(RootProof { entry, path }) = &self.proof else { return false };
        let Value::Record(bytes) = &entry.value else { return false };
        let is_approved = |it: Configuration| {
            let authority = Authority::of(&it.operators, before);
            self.certificate.verify_in(generation, outcome.chain, &authority, scheme).is_ok()
        };
        (recovery.height, recovery.block_id) == (outcome.height, outcome.block_id)
            && recovery.epoch > outcome.epoch
            && path.verify(&outcome.state_root, &Record::Configuration.key(), Some(entry.hash()))
            && Configuration::decode(bytes).is_ok_and(is_approved)
    }
}
