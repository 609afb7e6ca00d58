//! Assembly of seals (execution certificates).
//!
//! Each validator signs the result of a block that it executed and broadcasts this share. A quorum of shares
//! on the same result forms the seal. Shares are retransmitted while sealing stalls, and a peer that has the
//! seal responds with it.

use crate::event::{Class, Effects, Outgoing, Recipient};
use crate::message::{MAX_SHARES, Message};
use crate::replica::{Replica, outgoing};
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::engine::{Engine, Evidence};
use witan_ledger::Store;
use witan_types::{
    Committee, Header, Height, NodeId, Outcome, QuorumSignatures, Seal, SealShare, SealedHeader, Signed,
    ValidatorIndex,
};

/// Leaders stop proposing at this many decided but unsealed blocks, unless the group is stalled and undecided
/// blocks need a successor. Voting continues.
pub(crate) const MAX_UNSEALED: u64 = 16;
// Proofs are built for sealed blocks, so the latest sealed block must stay within the proof window.
const _: () = assert!(witan_ledger::PROOF_WINDOW as u64 > MAX_UNSEALED);
/// Shares are accepted up to this many heights above the latest executed block.
const SHARE_WINDOW: u64 = 2 * MAX_UNSEALED;

/// The shares collected for blocks above the last seal.
#[derive(Debug, Default)]
pub(crate) struct Sealing {
    shares: BTreeMap<Height, BTreeMap<ValidatorIndex, SealShare>>,
    own: BTreeMap<Height, SealShare>,
    /// The local execution results above the last seal.
    executed: BTreeMap<Height, (Header, Outcome)>,
    sealed: Height,
    /// Validators already reported for signing two results, so that each is reported once.
    accused: BTreeSet<ValidatorIndex>,
    /// Peers that were sent seals since the last heartbeat. Honest members ask once per heartbeat, and
    /// reading seals delays votes.
    handed: BTreeSet<NodeId>,
}

impl Sealing {
    /// Starts collecting above the height `sealed`.
    pub(crate) fn new(sealed: Height) -> Sealing {
        Sealing { sealed, ..Sealing::default() }
    }

    /// The latest sealed height.
    pub(crate) fn sealed(&self) -> Height {
        self.sealed
    }

    /// Resets the per-heartbeat limit on seal responses.
    pub(crate) fn beat(&mut self) {
        self.handed.clear();
    }

    /// Records a local execution result.
    pub(crate) fn executed(&mut self, header: Header, outcome: Outcome) {
        if outcome.height > self.sealed {
            self.executed.insert(outcome.height, (header, outcome));
        }
    }

    /// Adds this validator's share, and keeps it for retransmission.
    pub(crate) fn add_own(&mut self, share: SealShare) {
        if share.outcome.height > self.sealed {
            self.own.insert(share.outcome.height, share.clone());
            self.shares.entry(share.outcome.height).or_default().insert(share.validator, share);
        }
    }

    /// Adds a verified share, unless it is too far ahead, already sealed, or the validator's second at that
    /// height. If a second share has a different result, returns both as evidence of equivocation, once per
    /// validator.
    pub(crate) fn add(&mut self, share: SealShare) -> Option<(SealShare, SealShare)> {
        let height = share.outcome.height;
        let newest = self.executed.last_key_value().map_or(self.sealed, |(height, _)| *height);
        if height <= self.sealed || height > newest.saturating_add(SHARE_WINDOW) {
            return None;
        }
        let first =
            self.shares.entry(height).or_default().entry(share.validator).or_insert_with(|| share.clone());
        let is_lie = first.outcome != share.outcome && self.accused.insert(share.validator);
        is_lie.then(|| (first.clone(), share))
    }

    /// Assembles the seal of the lowest unsealed height, if it has a quorum. Seals form in height order
    /// without gaps.
    ///
    /// # Panics
    /// If more than `f` validators signed a different result: local execution has diverged, and continuing
    /// would spread the damage.
    pub(crate) fn next_seal(&mut self, committee: &Committee) -> Option<SealedHeader> {
        let height = self.sealed.checked_add(1)?;
        let (header, ours) = self.executed.get(&height)?;
        let shares = self.shares.get(&height)?;
        let agreeing = shares.values().filter(|share| share.outcome == *ours);
        let signatures = QuorumSignatures::collect(agreeing.map(|share| (share.validator, share.signature)));
        let differing = shares.len().saturating_sub(signatures.signatures.len());
        assert!(
            differing <= committee.max_faulty(),
            "{differing} validators signed another result of block {height}: this node's execution diverged ({ours:?})"
        );
        if signatures.signatures.len() < committee.quorum() {
            return None;
        }
        let sealed =
            SealedHeader { header: header.clone(), seal: Seal { outcome: ours.clone(), signatures } };
        self.advance(height);
        Some(sealed)
    }

    /// Accepts a peer's verified seal if it is for the next unsealed height and that block is executed here.
    ///
    /// # Panics
    /// If the sealed result differs from the local one.
    pub(crate) fn accept(&mut self, seal: Seal) -> Option<SealedHeader> {
        let height = seal.outcome.height;
        if height != self.sealed.saturating_add(1) {
            return None;
        }
        let (header, ours) = self.executed.remove(&height)?;
        assert!(ours == seal.outcome, "the quorum sealed {:?}, this node executed {ours:?}", seal.outcome);
        self.advance(height);
        Some(SealedHeader { header, seal })
    }

    /// This node's shares to retransmit: those above the last seal, lowest first, up to one message's worth.
    pub(crate) fn unsealed_shares(&self) -> Vec<SealShare> {
        self.own.values().take(MAX_SHARES).cloned().collect()
    }

    fn advance(&mut self, height: Height) {
        self.sealed = height;
        let above = height.saturating_add(1);
        self.shares = self.shares.split_off(&above);
        self.own = self.own.split_off(&above);
        self.executed = self.executed.split_off(&above);
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Retransmits this node's shares above the last seal.
    pub(crate) fn share_again(&self, effects: &mut Effects) {
        let shares = self.sealing.unsealed_shares();
        if !shares.is_empty() {
            effects.send.push(outgoing(Class::Sync, &Message::Shares { again: true, shares }));
        }
    }

    pub(crate) fn on_shares(
        &mut self,
        from: NodeId,
        again: bool,
        shares: Vec<SealShare>,
        effects: &mut Effects,
    ) {
        let sealed = self.sealing.sealed();
        let mut lost = BTreeSet::new();
        for share in shares {
            if share.outcome.height <= sealed {
                lost.insert(share.outcome.height);
            } else if let Some((first, second)) = self.sealing.add(share) {
                effects.accuse.extend(self.evidence(&first, &second));
            }
        }
        if again && !lost.is_empty() && self.sealing.handed.insert(from) {
            self.hand_seals(from, lost, effects);
        }
        self.seal_ready(effects);
    }

    /// Sends seals to a peer that is still collecting shares for them.
    fn hand_seals(&self, to: NodeId, heights: BTreeSet<Height>, effects: &mut Effects) {
        let store = self.ledger.store();
        let seals: Vec<Seal> = heights.into_iter().filter_map(|height| store.seal(height)).collect();
        if !seals.is_empty() {
            let bytes = Message::Seals(seals).bytes();
            effects.send.push(Outgoing { to: Recipient::Node(to), class: Class::Sync, bytes });
        }
    }

    pub(crate) fn on_seals(&mut self, seals: Vec<Seal>, effects: &mut Effects) {
        for seal in seals {
            if let Some(sealed) = self.sealing.accept(seal) {
                self.write_seal(sealed, effects);
            }
        }
        self.seal_ready(effects);
    }

    fn evidence(&self, first: &SealShare, second: &SealShare) -> Option<Evidence> {
        let (validator, key) = (first.validator, *self.committee.key(first.validator)?);
        let signed = |share: &SealShare| {
            let (message, signature) = (share.outcome.signing_bytes(), share.signature);
            Signed { key, message, signature }
        };
        let (first, second) = (signed(first), signed(second));
        Some(Evidence { validator, key, conflict: "two results of one block", first, second })
    }
}
