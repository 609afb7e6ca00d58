//! Holds a primary-backup member's failure report until its node is seen to receive messages.
//!
//! The reporter becomes the shard's primary. A node that can send but not receive suspects every member, and would be
//! left alone in a view of which it never learns. It falls silent instead, so that the others report it.

use super::{Action, Host};
use crate::event::{Class, Effects, FailureReport, Now};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Origin;
use witan_types::{GroupId, IdentifiedTransaction};

#[derive(Debug, Default)]
pub(super) struct FailureReports {
    /// The arrival of the last message from any peer, in any group.
    heard: Option<Tick>,
    /// Each shard's latest report.
    held: BTreeMap<GroupId, (FailureReport, Box<IdentifiedTransaction>)>,
}

impl FailureReports {
    pub(super) fn on_message(&mut self, now: Tick) {
        self.heard = Some(now);
    }

    pub(super) fn remove(&mut self, shard: GroupId) {
        self.held.remove(&shard);
    }

    /// A suspicion takes a base timeout of silence, so a message within half of one shows that the silence is not general.
    fn is_receiving(&self, now: Tick, base_timeout: Duration) -> bool {
        self.heard.is_some_and(|heard| now.0.saturating_sub(heard.0) <= base_timeout / 2)
    }
}

impl<R> Host<R> {
    /// Takes a replica's report from its effects, and drops its consensus messages while a report must wait.
    pub(super) fn hold_failure_report(&mut self, now: Now, shard: GroupId, effects: &mut Effects) {
        self.reports.held.extend(effects.report.take().map(|report| (shard, report)));
        if self.reports.held.contains_key(&shard) && !self.may_report(now, shard) {
            effects.send.retain(|message| message.class != Class::Consensus);
        }
    }

    /// Submits the held reports to the root group, if this node would learn of the answer.
    pub(super) fn submit_failure_reports(&mut self, now: Now) {
        while let Some(shard) = self.reports.held.keys().copied().find(|shard| self.may_report(now, *shard))
            && let Some((report, transaction)) = self.reports.held.remove(&shard)
        {
            self.actions.push((shard, Action::Reported(report)));
            self.submit(now, GroupId::ROOT, vec![(Origin::Local, *transaction)]);
        }
    }

    fn may_report(&self, now: Now, shard: GroupId) -> bool {
        let replica = self.group(shard).and_then(|group| group.inspect());
        replica.is_none_or(|replica| self.reports.is_receiving(now.tick, replica.base_timeout))
            || self.directory.nodes(GroupId::ROOT) == [self.node]
    }
}
