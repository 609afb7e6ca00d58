//! Holds a primary-backup member's failure report until its node is seen to receive from the root group.
//!
//! The reporter becomes the shard's primary. A node that can send but not receive suspects every member, and would be
//! left alone in a view of which it never learns. It falls silent instead, so that the others report it. Messages from
//! a follower or from a minority of the validators prove nothing, because they may be cut off with it.

use super::{Action, Host};
use crate::event::{Class, Effects, FailureReport, Now};
use crate::message::Message;
use crate::peers::{HEARTBEAT, LARGE_GROUP_BEATS, LARGE_GROUP_SILENCE};
use crate::verify::VerifiedMessage;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{Directory, Origin};
use witan_types::{Committee, GroupId, IdentifiedTransaction, NodeId};

#[derive(Debug, Default)]
pub(super) struct FailureReports {
    /// The validators that have sent a message.
    contacts: BTreeMap<NodeId, Contact>,
    /// Each shard's latest report.
    held: BTreeMap<GroupId, Held>,
}

#[derive(Clone, Copy, Debug)]
struct Contact {
    /// The arrival of its last message, in any group.
    heard: Duration,
    /// The arrival of its last heartbeat that stated a quorum of the root group.
    vouched: Option<Duration>,
}

#[derive(Debug)]
struct Held {
    report: FailureReport,
    transaction: Box<IdentifiedTransaction>,
    /// The time from which a message shows that the suspects' silence is not general.
    since: Duration,
    /// The time at which the suspicion has ended, unless the replica repeats its report.
    until: Duration,
}

impl FailureReports {
    pub(super) fn on_message(
        &mut self,
        Tick(now): Tick,
        from: NodeId,
        message: &VerifiedMessage,
        directory: &Directory,
    ) {
        let is_validator = |node: &NodeId| directory.validators().iter().any(|it| it.node == *node);
        let vouches = message.group() == GroupId::ROOT
            && matches!(message.plain(), Some(Message::Heartbeat(it)) if it.reaches_quorum);
        let vouched = vouches.then_some(now);
        if let Some(contact) = self.contacts.get_mut(&from) {
            *contact = Contact { heard: now, vouched: vouched.or(contact.vouched) };
        } else if is_validator(&from) {
            self.contacts.retain(|node, _| is_validator(node));
            self.contacts.insert(from, Contact { heard: now, vouched });
        }
    }

    pub(super) fn remove(&mut self, shard: GroupId) {
        self.held.remove(&shard);
    }

    fn has_heard(&self, node: &NodeId, held: &Held) -> bool {
        self.contacts.get(node).is_some_and(|it| it.heard >= held.since)
    }

    /// Whether the node `own` would learn the root group's answer: it hears a quorum of that group, or one member that
    /// does. A member that was cut off with it goes on stating a quorum until its peers count as silent.
    fn may_report(&self, held: &Held, own: NodeId, directory: &Directory) -> bool {
        let Some(root) = directory.group(GroupId::ROOT) else { return true };
        let members = || root.members.iter().map(|member| &member.node);
        let vouches = |it: &Contact| it.vouched > Some(held.since.saturating_add(LARGE_GROUP_SILENCE));
        members().filter(|node| **node == own || self.has_heard(node, held)).count()
            >= root.committee.quorum()
            || members().filter_map(|node| self.contacts.get(node)).any(vouches)
    }

    /// Whether the heartbeats of the root group's `members` are overdue. An idle group sends nothing else, and their
    /// interval may be several base timeouts, after which the healthy backups would report a silent primary.
    fn misses_heartbeats(&self, now: Duration, own: NodeId, members: &[NodeId], root: &Committee) -> bool {
        let interval = if root.is_large() { HEARTBEAT * LARGE_GROUP_BEATS } else { HEARTBEAT };
        let is_recent = |it: &Contact| now.saturating_sub(it.heard) <= interval + HEARTBEAT / 2;
        let heard =
            members.iter().filter(|node| **node == own || self.contacts.get(*node).is_some_and(is_recent));
        heard.count() < root.quorum()
    }
}

impl<R> Host<R> {
    /// Takes a replica's report from its effects, and drops its consensus messages while this node may be the one that
    /// has failed. A node that hears its suspects stays in the shard, which needs no root group to go on.
    pub(super) fn hold_failure_report(&mut self, now: Now, shard: GroupId, effects: &mut Effects) {
        let now = now.tick.0;
        self.reports.held.retain(|_, held| now < held.until);
        if let Some((report, transaction)) = effects.report.take() {
            // A suspicion takes a base timeout of silence, so a message within half of one came after its start.
            let replica = self.group(shard).and_then(|group| group.inspect());
            let recent = Duration::from_millis(replica.map_or(0, |it| it.parameters.base_timeout_ms / 2));
            let since = self.reports.held.get(&shard).map_or(now.saturating_sub(recent), |held| held.since);
            let until = now.saturating_add(2 * FailureReport::AGAIN_AFTER);
            self.reports.held.insert(shard, Held { report, transaction, since, until });
        }
        if let Some(held) = self.reports.held.get(&shard)
            && !self.reports.may_report(held, self.node, &self.directory)
            && !held.report.suspects.iter().all(|node| self.reports.has_heard(node, held))
            && let Some(root) = self.directory.group(GroupId::ROOT)
            && self.reports.misses_heartbeats(
                now,
                self.node,
                &self.directory.nodes(GroupId::ROOT),
                &root.committee,
            )
        {
            effects.send.retain(|message| message.class != Class::Consensus);
        }
    }

    /// Submits the held reports to the root group, if this node would learn of the answer.
    pub(super) fn submit_failure_reports(&mut self, now: Now) {
        while let Some(shard) = self.due_report()
            && let Some(Held { report, transaction, .. }) = self.reports.held.remove(&shard)
        {
            self.actions.push((shard, Action::Reported(report)));
            self.submit(now, GroupId::ROOT, vec![(Origin::Local, *transaction)]);
        }
    }

    fn due_report(&self) -> Option<GroupId> {
        let mut held = self.reports.held.iter();
        held.find(|(_, held)| self.reports.may_report(held, self.node, &self.directory))
            .map(|(shard, _)| *shard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::{EngineKind, Hash, PublicKey};

    #[test]
    fn a_node_is_not_cut_off_between_two_heartbeats_of_the_root_group() {
        let node = |number: u8| NodeId(Hash([number; 32]));
        for (size, interval_ms) in [(4, 1_000), (16, 3_000)] {
            let members: Vec<NodeId> = (0..size).map(node).collect();
            let root = Committee::new(vec![PublicKey([0; 32]); members.len()], EngineKind::HotStuff.faults());
            let contacts = members.iter().map(|it| (*it, Contact { heard: Duration::ZERO, vouched: None }));
            let reports = FailureReports { contacts: contacts.collect(), held: BTreeMap::new() };
            for own in [node(0), node(99)] {
                let misses = |ms| reports.misses_heartbeats(Duration::from_millis(ms), own, &members, &root);
                assert!(!misses(interval_ms + 100) && misses(interval_ms + 600));
            }
        }
    }
}
