//! Rounds: shards that exchange messages propose in step, so that each block consumes all envelopes of the previous round.
//!
//! A leader waits while a neighbouring shard is about to seal a block, or its envelope has yet to be delivered. The replica
//! bounds that wait (`propose/pacing.rs`). This is local policy, and cannot affect safety.

use crate::event::{Relay, Round};
use crate::faults::{Mutant, PlantedFault};
use crate::inspection::Inspection;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{GroupId, Height};

/// Two shards are neighbours for this long after a message between them.
const NEIGHBOURS_FOR: Duration = Duration::from_secs(1);
/// A block or an envelope that takes longer than this is stalled, and holds nobody up.
const STALLED_AFTER: Duration = Duration::from_millis(250);
/// Rounds give up pipelining, which is worth more if a seal always takes this long, as it does between regions.
const SLOW_SEAL: Duration = Duration::from_millis(40);
/// The number of slow seals in a row after which a shard leaves the rounds.
const SLOW_SEALS: u32 = 8;

#[derive(Debug, Default)]
struct Shard {
    sealed: Height,
    /// The time since which it has waited for its next seal.
    sealing_since: Option<Duration>,
    slow_seals: u32,
    /// The time of the last message to or from each other shard.
    neighbours: BTreeMap<GroupId, Duration>,
    /// The envelopes from hosted shards that are on their way to this one, by source.
    undelivered: BTreeMap<GroupId, Duration>,
    told: Round,
}

#[derive(Debug, Default)]
pub(super) struct Rounds {
    /// The hosted shards that have neighbours.
    shards: BTreeMap<GroupId, Shard>,
    /// The height of the latest envelope, by source and destination.
    relayed: BTreeMap<(GroupId, GroupId), Height>,
    mutant: Mutant,
}

impl Rounds {
    pub(super) fn is_empty(&self) -> bool {
        self.shards.is_empty()
    }

    /// Notes an envelope between two hosted groups.
    pub(super) fn on_relay(&mut self, now: Duration, source: GroupId, relay: &Relay) {
        if relay.envelope.contents.messages.is_empty() || [source, relay.to].contains(&GroupId::ROOT) {
            return;
        }
        // A busy shard defers its acknowledgements, so retransmissions can go on long after the last message.
        let relayed = self.relayed.entry((source, relay.to)).or_default();
        if relay.envelope.seal.outcome.height <= *relayed {
            return;
        }
        *relayed = relay.envelope.seal.outcome.height;
        self.shards.entry(source).or_default().neighbours.insert(relay.to, now);
        let destination = self.shards.entry(relay.to).or_default();
        destination.neighbours.insert(source, now);
        if !self.mutant.is(PlantedFault::RoundsIgnoreDelivery) {
            destination.undelivered.entry(source).or_insert(now);
        }
    }

    pub(super) fn on_delivered(&mut self, source: GroupId, destination: GroupId) {
        if let Some(shard) = self.shards.get_mut(&destination) {
            shard.undelivered.remove(&source);
        }
    }

    pub(super) fn remove(&mut self, group: GroupId) {
        self.shards.remove(&group);
        self.relayed.retain(|(source, _), _| *source != group);
    }

    /// Notes a shard's state after a step.
    pub(super) fn observe(&mut self, now: Duration, group: GroupId, replica: &Inspection<'_>) {
        self.mutant = replica.mutant;
        let Some(shard) = self.shards.get_mut(&group) else { return };
        if std::mem::replace(&mut shard.sealed, replica.sealed) != replica.sealed {
            // A block that is certified and sealed in one step gives no sample.
            if let Some(since) = shard.sealing_since.take() {
                let is_slow = now.saturating_sub(since) >= SLOW_SEAL;
                shard.slow_seals = if is_slow { shard.slow_seals.saturating_add(1) } else { 0 };
            }
        }
        shard.sealing_since = shard.sealing_since.or(Some(now)).filter(|_| replica.is_sealing);
    }

    fn round_of(&self, now: Duration, shard: &Shard) -> Round {
        let is_live = |since: &Duration| {
            now.saturating_sub(*since) < STALLED_AFTER
                || self.mutant.is(PlantedFault::RoundsWaitForStalledShards)
        };
        let is_fast = |it: &&Shard| it.slow_seals < SLOW_SEALS;
        let mut neighbours =
            shard.neighbours.keys().filter_map(|id| self.shards.get(id)).filter(is_fast).peekable();
        if !is_fast(&shard) || neighbours.peek().is_none() {
            Round::Alone
        } else if neighbours
            .filter_map(|it| it.sealing_since.as_ref())
            .chain(shard.undelivered.values())
            .any(is_live)
        {
            Round::Waiting
        } else {
            Round::Open
        }
    }

    /// Returns a shard whose round has changed, with its new state.
    pub(super) fn next_change(&mut self, now: Duration) -> Option<(GroupId, Round)> {
        for shard in self.shards.values_mut() {
            shard.neighbours.retain(|_, at| now.saturating_sub(*at) < NEIGHBOURS_FOR);
        }
        self.shards.retain(|_, shard| !shard.neighbours.is_empty() || shard.told != Round::Alone);
        let mut rounds = self.shards.iter().map(|(id, shard)| (*id, shard.told, self.round_of(now, shard)));
        let (id, _, round) = rounds.find(|(_, told, round)| told != round)?;
        self.shards.get_mut(&id)?.told = round;
        Some((id, round))
    }
}
