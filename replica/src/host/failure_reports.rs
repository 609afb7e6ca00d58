//! Holds a primary-backup member's failure report until its node is seen to receive from the root group.
//!
//! The reporter becomes the shard's primary. A node that can send but not receive suspects every member, and would be
//! left alone in a view of which it never learns. It falls silent instead, so that the others report it. Messages from
//! a follower or from a minority of the validators prove nothing, because they may be cut off with it.

use super::{Action, Host};
use crate::event::{Class, Effects, FailureReport, Now};
use crate::message::Message;
use crate::peers::LARGE_GROUP_SILENCE;
use crate::verify::VerifiedMessage;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{Directory, Origin};
use witan_types::{GroupId, IdentifiedTransaction, NodeId};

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
