//! Sending and retransmission of outgoing envelopes.

use super::losses::latest_recovery;
use super::routes::{Route, routes};
use crate::context::Step;
use crate::event::Relay;
use crate::membership::Membership;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_ledger::{Directory, Ledger, Store};
use witan_types::{Envelope, GroupId, Height, NodeId, Seal, codec::encoded_length};

/// Maximum number of envelopes retransmitted to one group per heartbeat.
const MAX_RETRANSMITTED: usize = 64;
/// Limit on the envelope bytes retransmitted to each remote member of a group per heartbeat.
const RETRANSMIT_BYTES: usize = 1024 * 1024;
/// While a group acknowledges nothing and has remote members, it gets a retransmission only in every this many heartbeats.
const STALLED_BEATS: u32 = 4;

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The remote recipients of each destination group. Empty if this node does not vote.
    routes: BTreeMap<GroupId, Route>,
    /// The last height whose envelope was retransmitted, by destination group.
    cursors: BTreeMap<GroupId, Height>,
    /// By destination group, the oldest unacknowledged envelope and the heartbeats for which it has been the oldest.
    stalls: BTreeMap<GroupId, (Option<Height>, u32)>,
    /// Whether this group was ever recovered, so that the others check its acknowledgements.
    pub(super) is_recovered: bool,
}

impl Outbox {
    pub(crate) fn new(directory: &Directory, members: &Membership) -> Outbox {
        let routes = members.own_index().map(|_| routes(directory, members));
        let is_recovered = latest_recovery(directory, members.instance().group).is_some();
        Outbox { routes: routes.unwrap_or_default(), is_recovered, ..Outbox::default() }
    }

    pub(crate) fn reset_backoff(&mut self) {
        self.stalls.clear();
    }

    /// Counts a heartbeat, and returns whether the group gets a retransmission in it.
    fn is_due(&mut self, group: GroupId, oldest: Option<Height>) -> bool {
        let (known, beats) = self.stalls.entry(group).or_default();
        *beats = if std::mem::replace(known, oldest) == oldest { beats.wrapping_add(1) } else { 0 };
        *beats < STALLED_BEATS || beats.is_multiple_of(STALLED_BEATS)
    }

    /// Stops sending to other nodes.
    pub(crate) fn clear_routes(&mut self) {
        self.routes.clear();
    }

    /// Relays the envelopes of a newly sealed block, whose seal makes them provable.
    pub(crate) fn on_sealed<S: Store>(&self, ledger: &Ledger<S>, step: &mut Step, seal: &Seal) {
        for (group, _) in ledger.outbox().filter(|(_, height)| *height == seal.outcome.height) {
            let nodes = self.routes.get(&group).map(|route| route.first.clone()).unwrap_or_default();
            step.effects.relays.extend(ledger.envelope(seal, group).map(|envelope| relay(envelope, nodes)));
        }
    }

    /// The unacknowledged envelopes to resend, a bounded number at a time in rotation. Acknowledgement-only
    /// envelopes are resent only to the groups in `missed_ack`.
    pub(crate) fn retransmit<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        missed_ack: &BTreeSet<GroupId>,
    ) -> Vec<Relay> {
        let mut relays = Vec::new();
        let mut pending: BTreeMap<GroupId, Vec<Height>> = BTreeMap::new();
        for (group, height) in ledger.outbox() {
            pending.entry(group).or_default().push(height);
        }
        for (group, heights) in pending {
            let is_due = self.is_due(group, heights.first().copied())
                || missed_ack.contains(&group)
                || !self.routes.contains_key(&group);
            if !is_due {
                continue;
            }
            relays.extend(self.confirmation(ledger, group, &heights));
            let heights = next_heights(heights, self.cursors.get(&group).copied().unwrap_or(0));
            self.cursors.extend(heights.last().map(|last| (group, *last)));
            let seals = heights.into_iter().filter_map(|height| ledger.store().seal(height));
            let envelopes = seals.filter_map(|seal| ledger.envelope(&seal, group));
            let mut bytes = 0;
            for envelope in
                envelopes.filter(|it| !it.contents.messages.is_empty() || missed_ack.contains(&group))
            {
                let route = self.routes.get(&group).filter(|_| bytes < RETRANSMIT_BYTES);
                let nodes = route.map(|route| route.all.clone()).unwrap_or_default();
                if !nodes.is_empty() {
                    bytes += encoded_length(&envelope);
                }
                relays.push(relay(envelope, nodes));
            }
        }
        relays
    }

    /// A recovered group's latest envelope, while earlier ones are stalled. If a faulty leader has included an
    /// acknowledgement early, the receiver takes those for a retraction until it sees that acknowledgement again.
    fn confirmation<S: Store>(
        &self,
        ledger: &Ledger<S>,
        group: GroupId,
        heights: &[Height],
    ) -> Option<Relay> {
        self.stalls.get(&group).filter(|(_, beats)| self.is_recovered && *beats > 0)?;
        let seal = heights.iter().skip(1).rev().find_map(|height| ledger.store().seal(*height))?;
        let nodes = self.routes.get(&group).map(|route| route.all.clone()).unwrap_or_default();
        Some(relay(ledger.envelope(&seal, group)?, nodes))
    }
}

fn relay(envelope: Envelope, nodes: Vec<NodeId>) -> Relay {
    Relay { to: envelope.contents.destination, envelope: Arc::new(envelope), nodes }
}

/// The next heights to retransmit, starting above `last` and wrapping around. The cursor is a height and not
/// an index, because acknowledged entries leave the front of the list between calls.
fn next_heights(mut heights: Vec<Height>, last: Height) -> Vec<Height> {
    if heights.len() > MAX_RETRANSMITTED {
        let next = heights.partition_point(|height| *height <= last);
        heights.rotate_left(next);
        heights.truncate(MAX_RETRANSMITTED);
    }
    heights
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmissions_slow_down_until_the_group_acknowledges_or_a_peer_connects() {
        let mut outbox = Outbox::default();
        let due =
            |outbox: &mut Outbox, oldest| (0..13).filter(|_| outbox.is_due(GroupId(2), Some(oldest))).count();
        assert_eq!([7, 7, 8].map(|oldest| due(&mut outbox, oldest)), [7, 3, 7]);
        outbox.reset_backoff();
        assert_eq!(due(&mut outbox, 8), 7);
    }

    #[test]
    fn rotation_skips_no_envelope_when_earlier_ones_are_acknowledged() {
        let count = 10 * MAX_RETRANSMITTED as u64;
        let (mut pending, mut last): (Vec<Height>, Height) = ((1..=count).collect(), 0);
        for round in 0..10 {
            let sent = next_heights(pending.clone(), last);
            assert_eq!(sent.first(), Some(&(last + 1)), "round {round}");
            last = *sent.last().unwrap();
            pending.retain(|height| !sent.contains(height));
        }
        assert!(pending.is_empty());
        assert_eq!(next_heights((1..=count).collect(), count).first(), Some(&1), "it wraps around");
    }
}
