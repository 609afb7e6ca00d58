//! Assembly of seals (execution certificates).
//!
//! Each validator signs the result of a block that it executed and sends this share to the others. A quorum of
//! shares on the same result forms the seal. Shares are retransmitted while sealing stalls, and a peer that has the
//! seal responds with it. `witan testnet check` recognizes the panics of a diverged node by their text.

use crate::context::{Context, Step};
use crate::event::{Class, Recipient};
use crate::message::{MAX_SHARES, Message};
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::engine::Evidence;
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
    /// The heights whose share waits for the remote signer.
    unsigned: BTreeSet<Height>,
    /// Peers' seals that arrived before their block was executed, or before an earlier seal.
    received: BTreeMap<Height, Seal>,
    /// The local execution results above the last seal.
    executed: BTreeMap<Height, (Header, Outcome)>,
    sealed: Height,
    /// The last block that a recovery keeps. No seal above it is accepted.
    ceiling: Option<Height>,
    /// Validators already reported for signing two results, so that each is reported once.
    reported: BTreeSet<ValidatorIndex>,
    /// Peers that were sent seals since the last heartbeat. Honest members ask once per heartbeat, and
    /// reading seals delays votes.
    served: BTreeSet<NodeId>,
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

    pub(crate) fn set_ceiling(&mut self, ceiling: Option<Height>) {
        self.ceiling = ceiling;
    }

    /// Whether a recovery drops the block at `height`.
    pub(crate) fn is_dropped(&self, height: Height) -> bool {
        self.ceiling.is_some_and(|ceiling| height > ceiling)
    }

    /// Resets the per-heartbeat limit on seal responses.
    pub(crate) fn on_heartbeat(&mut self) {
        self.served.clear();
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

    pub(crate) fn await_signature(&mut self, height: Height) {
        self.unsigned.extend((height > self.sealed && !self.own.contains_key(&height)).then_some(height));
    }

    /// The results up to `highest` that wait for the remote signer, lowest first.
    pub(crate) fn unsigned(&self, highest: Height) -> impl Iterator<Item = &Outcome> {
        self.unsigned.range(..=highest).filter_map(|height| Some(&self.executed.get(height)?.1))
    }

    /// Ends the wait for a result's signature, and returns the block's proposer if it was awaited.
    pub(crate) fn take_unsigned(&mut self, outcome: &Outcome) -> Option<ValidatorIndex> {
        let (header, _) = self.executed.get(&outcome.height).filter(|(_, ours)| ours == outcome)?;
        self.unsigned.remove(&outcome.height).then_some(header.proposer)
    }

    /// Adds a verified share, unless it is too far ahead, already sealed, or the validator's second at that
    /// height. If a second share has a different result, returns both as evidence of equivocation, once per
    /// validator.
    fn add(&mut self, share: SealShare) -> Option<(SealShare, SealShare)> {
        let height = share.outcome.height;
        if !self.is_in_window(height) {
            return None;
        }
        let first =
            self.shares.entry(height).or_default().entry(share.validator).or_insert_with(|| share.clone());
        let equivocates = first.outcome != share.outcome && self.reported.insert(share.validator);
        equivocates.then(|| (first.clone(), share))
    }

    /// Adds a peer's verified seal, unless it is too far ahead or its block is already sealed.
    pub(crate) fn add_seal(&mut self, seal: Seal) {
        if self.is_in_window(seal.outcome.height) {
            self.received.insert(seal.outcome.height, seal);
        }
    }

    /// Assembles the seals of the wanted blocks that have newly reached a quorum, in any order. They are kept like a
    /// peer's.
    pub(crate) fn assemble(
        &mut self,
        committee: &Committee,
        is_wanted: impl Fn(&Header) -> bool,
    ) -> Vec<Seal> {
        let assemble = |(height, (header, ours)): (&Height, &(Header, Outcome))| {
            let is_open =
                is_wanted(header) && !self.received.contains_key(height) && !self.is_dropped(*height);
            let shares =
                self.shares.get(height).filter(|shares| is_open && shares.len() >= committee.quorum())?;
            let signatures = agreeing(shares, ours);
            (signatures.signatures.len() >= committee.quorum())
                .then(|| Seal { outcome: ours.clone(), signatures })
        };
        let seals: Vec<Seal> = self.executed.iter().filter_map(assemble).take(MAX_SHARES).collect();
        seals.iter().cloned().for_each(|seal| self.add_seal(seal));
        seals
    }

    fn is_in_window(&self, height: Height) -> bool {
        let newest = self.executed.last_key_value().map_or(self.sealed, |(height, _)| *height);
        height > self.sealed && height <= newest.saturating_add(SHARE_WINDOW)
    }

    /// The lowest executed block without a seal.
    pub(crate) fn unsealed(&self) -> Option<&Header> {
        self.executed.first_key_value().map(|(_, (header, _))| header)
    }

    /// This node's shares above the last seal, lowest first, up to one message's worth.
    pub(crate) fn own_shares(&self) -> Vec<SealShare> {
        self.own.values().take(MAX_SHARES).cloned().collect()
    }

    /// Assembles the seal of the lowest unsealed height, if it has a quorum or a peer has sent it. Seals form in
    /// height order without gaps.
    ///
    /// # Panics
    /// If more than `f` validators signed a different result: local execution has diverged, and continuing
    /// would spread the damage.
    pub(crate) fn next_seal(&mut self, committee: &Committee) -> Option<SealedHeader> {
        let height = self.sealed.checked_add(1).filter(|height| !self.is_dropped(*height))?;
        let (header, ours) = self.executed.get(&height)?;
        if let Some(seal) = self.received.remove(&height) {
            return self.accept(seal);
        }
        let shares = self.shares.get(&height)?;
        let signatures = agreeing(shares, ours);
        let differing = shares.len().saturating_sub(signatures.signatures.len());
        assert!(
            differing <= committee.max_doubted(),
            "{differing} validators signed a different result for block {height}: this node's execution diverged ({ours:?})"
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
        if height != self.sealed.saturating_add(1) || self.is_dropped(height) {
            return None;
        }
        let (header, ours) = self.executed.remove(&height)?;
        assert!(ours == seal.outcome, "the quorum sealed {:?}, this node executed {ours:?}", seal.outcome);
        self.advance(height);
        Some(SealedHeader { header, seal })
    }

    /// Retransmits [`Sealing::own_shares`].
    pub(crate) fn retransmit(&self, step: &mut Step) {
        let shares = self.own_shares();
        if !shares.is_empty() {
            step.send(Recipient::Validators, Class::Sync, &Message::Shares { again: true, shares });
        }
    }

    /// Adds a peer's verified shares. If it retransmits shares of sealed blocks, responds with their seals.
    ///
    /// # Panics
    /// If a single share is a seal, and its result differs from the local one.
    pub(crate) fn on_shares<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        from: NodeId,
        is_retransmission: bool,
        shares: Vec<SealShare>,
    ) {
        let mut stale = BTreeSet::new();
        for share in shares {
            if share.outcome.height <= self.sealed {
                // A member that seals alone has not compared its result with any other.
                let ours = (cx.members.committee().quorum() == 1)
                    .then(|| cx.ledger.outcome(share.outcome.height))
                    .flatten();
                assert!(
                    ours.as_ref().is_none_or(|it| *it == share.outcome),
                    "a member sealed {:?}, this node executed {ours:?}",
                    share.outcome
                );
                stale.insert(share.outcome.height);
            } else if let Some((first, second)) = self.add(share) {
                step.effects.accuse.extend(evidence(cx.members.committee(), &first, &second));
            }
        }
        if is_retransmission && !stale.is_empty() && self.served.insert(from) {
            let seals: Vec<Seal> =
                stale.into_iter().filter_map(|height| cx.ledger.store().seal(height)).collect();
            if !seals.is_empty() {
                step.send(Recipient::Node(from), Class::Sync, &Message::Seals(seals));
            }
        }
    }

    fn advance(&mut self, height: Height) {
        self.sealed = height;
        let above = height.saturating_add(1);
        self.shares = self.shares.split_off(&above);
        self.own = self.own.split_off(&above);
        self.unsigned = self.unsigned.split_off(&above);
        self.received = self.received.split_off(&above);
        self.executed = self.executed.split_off(&above);
    }
}

fn agreeing(shares: &BTreeMap<ValidatorIndex, SealShare>, ours: &Outcome) -> QuorumSignatures {
    let agreeing = shares.values().filter(|share| share.outcome == *ours);
    QuorumSignatures::collect(agreeing.map(|share| (share.validator, share.signature)))
}

fn evidence(committee: &Committee, first: &SealShare, second: &SealShare) -> Option<Evidence> {
    let (validator, key) = (first.validator, *committee.key(first.validator)?);
    let signed = |share: &SealShare| Signed {
        key,
        message: share.outcome.signing_bytes(),
        signature: share.signature,
    };
    Some(Evidence {
        validator,
        key,
        conflict: "two results of one block",
        first: signed(first),
        second: signed(second),
    })
}
