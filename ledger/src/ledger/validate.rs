//! Validation of a block before the vote: its form and time, never state. Worker threads have verified its signatures.

use super::Ledger;
use crate::model::clock::{TimeVerdict, judge_time};
use crate::store::Store;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use witan_types::block::{MAX_ENVELOPES, MAX_PAYLOAD_BYTES};
use witan_types::codec::encoded_length;
use witan_types::{Block, Envelope, GroupId, Hash, IdentifiedTransaction, Lookup, Payload, TxId, Wire};

/// The most named batches in a block. Each has a certificate, and may have to be fetched.
pub const MAX_NAMED_BATCHES: usize = 64;
/// The most messages of other groups that a block holds, unless one envelope alone has more.
pub const MAX_BLOCK_MESSAGES: usize = 1_024;
/// The maximum size of a block's envelopes, which fits the largest one.
pub const MAX_ENVELOPES_BYTES: usize = 768 * 1024;
/// The maximum size of a block's transactions, named batches and envelopes. Voters may not have executed the leader's
/// parameters yet, so they accept what any parameters allow.
const MAX_TRANSACTIONS_BYTES: u64 = MAX_PAYLOAD_BYTES as u64;
const _: () = assert!(Envelope::MAX_BYTES <= MAX_ENVELOPES_BYTES);

/// Whether a block may be voted for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Validity {
    /// It may.
    Valid,
    /// Never.
    Never,
    /// Not until the local clock is closer to its time.
    NotYet,
}

impl<S: Store> Ledger<S> {
    /// Validates a block against its parent's time and the local clock, both Unix milliseconds. The engine checks its
    /// height and parent.
    pub fn validate(&self, block: &Block, parent_time_ms: u64, now_ms: u64) -> Validity {
        self.in_time(block, parent_time_ms, now_ms, || self.is_well_formed(block))
    }

    /// [`Ledger::validate`] of a block whose payload is known to be its header's and whose transactions are known to
    /// be of this chain and of right form.
    pub fn validate_judged(&self, block: &Block, parent_time_ms: u64, now_ms: u64) -> Validity {
        self.in_time(block, parent_time_ms, now_ms, || self.fits(block))
    }

    fn in_time(
        &self,
        block: &Block,
        parent_time_ms: u64,
        now_ms: u64,
        is_well_formed: impl FnOnce() -> bool,
    ) -> Validity {
        match judge_time(block.header.time_ms, parent_time_ms, now_ms, self.genesis_parameters.max_drift_ms) {
            TimeVerdict::NotAbove => Validity::Never,
            TimeVerdict::TooEarly => Validity::NotYet,
            TimeVerdict::Ok if is_well_formed() => Validity::Valid,
            TimeVerdict::Ok => Validity::Never,
        }
    }

    fn is_well_formed(&self, block: &Block) -> bool {
        let is_formed = |known: &IdentifiedTransaction| {
            known.transaction.chain == self.tip.chain && known.transaction.check_form_of(known.size()).is_ok()
        };
        block.is_consistent() && block.payload.transactions().all(is_formed) && self.fits(block)
    }

    /// Whether the epoch's protocol version has every operation of the payload. It is fixed for the epoch, so all voters
    /// agree on it.
    fn has_protocol(&self, payload: &Payload) -> bool {
        payload.transactions().all(|known| self.lacks_protocol(&known.transaction).is_none())
    }

    /// The remaining checks of a well-formed block: its chain and group, size, duplicates and expiries.
    fn fits(&self, block: &Block) -> bool {
        let Block { header, payload } = block;
        let latest_expiry = header.time_ms.saturating_add(self.genesis_parameters.max_tx_lifetime_ms);
        let mut ids: Lookup<TxId, ()> = Lookup::default();
        let mut is_first = |id: TxId| ids.insert(id, ()).is_none();
        (header.chain, header.group) == (self.tip.chain, self.tip.group)
            && envelopes_fit(header.group, payload)
            && transactions_bytes(payload).saturating_add(envelopes_bytes(payload)) <= MAX_TRANSACTIONS_BYTES
            && named_fit(header.time_ms..=latest_expiry, payload)
            && (header.epoch > self.state.epochs().terms().epoch() || self.has_protocol(payload))
            && payload
                .transactions()
                .all(|known| known.transaction.expires_at_ms <= latest_expiry && is_first(known.id()))
    }
}

/// Bytes of the encoding of a payload without its envelopes: two list lengths, each batch's tag and length, and the
/// transactions.
fn transactions_bytes(payload: &Payload) -> u64 {
    let sizes: usize = payload.transactions().map(IdentifiedTransaction::size).sum();
    let named: u64 = payload.named().map(|held| u64::from(held.name.bytes)).sum();
    (8 + 5 * payload.batches.len() + sizes) as u64 + named
}

/// Checks the named batches: their number, duplicates, and that each expires within this range. After an earlier expiry its
/// holders may have dropped it, and a later one would outlast replay protection. Their certificates are already verified.
fn named_fit(expiry_ms: RangeInclusive<u64>, payload: &Payload) -> bool {
    let mut digests: BTreeSet<Hash> = BTreeSet::new();
    payload.named().count() <= MAX_NAMED_BATCHES
        && payload
            .named()
            .all(|held| expiry_ms.contains(&held.name.until_ms) && digests.insert(held.name.digest))
}

fn envelopes_bytes(payload: &Payload) -> u64 {
    payload.envelopes.iter().map(|envelope| encoded_length(envelope) as u64).sum()
}

/// Checks that the envelopes are for this group, match their seals, and are within the limits. The seals are already
/// verified.
fn envelopes_fit(me: GroupId, payload: &Payload) -> bool {
    let envelopes = &payload.envelopes;
    let messages: usize = envelopes.iter().map(|envelope| envelope.contents.messages.len()).sum();
    let is_for_us = |envelope: &Envelope| {
        envelope.contents.destination == me && envelope.source() != me && envelope.is_consistent()
    };
    // A single envelope is exempt from the message limit.
    (envelopes.len() <= 1 || messages <= MAX_BLOCK_MESSAGES)
        && envelopes.len() <= MAX_ENVELOPES
        && envelopes_bytes(payload) <= MAX_ENVELOPES_BYTES as u64
        && envelopes.iter().all(is_for_us)
}
