//! Sending and retransmission of outgoing envelopes.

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

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// The remote recipients of each destination group. Empty if this node does not vote.
    routes: BTreeMap<GroupId, Route>,
    /// The last height whose envelope was retransmitted, by destination group.
    cursors: BTreeMap<GroupId, Height>,
}

impl Outbox {
    pub(crate) fn new(directory: &Directory, members: &Membership) -> Outbox {
        let routes = members.own_index().map(|_| routes(directory, members));
        Outbox { routes: routes.unwrap_or_default(), cursors: BTreeMap::new() }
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

    /// Retransmits unacknowledged envelopes, a bounded number at a time in rotation. Acknowledgement-only
    /// envelopes are resent only to the groups in `missed_ack`.
    pub(crate) fn retransmit<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        step: &mut Step,
        missed_ack: &BTreeSet<GroupId>,
    ) {
        let mut pending: BTreeMap<GroupId, Vec<Height>> = BTreeMap::new();
        for (group, height) in ledger.outbox() {
            pending.entry(group).or_default().push(height);
        }
        for (group, heights) in pending {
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
                step.effects.relays.push(relay(envelope, nodes));
            }
        }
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
