//! Lazy seal shares and commit notices in crash-fault groups: see docs/decisions/0092-lazy-seals.md.
//!
//! While blocks follow each other closely, the commit height travels with the next block, and shares travel several to a
//! message. Both leave at once if someone waits for them, and as soon as the leader pauses.

use crate::context::{Context, Step};
use crate::event::{Class, Recipient, Round, Timer};
use crate::faults::PlantedFault;
use crate::message::{MAX_SHARES, Message};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Store;
use witan_types::{GroupId, Height, NodeId, SealShare};

/// The most shares that wait. The blocks in flight come on top, and leaders stop at [`super::MAX_UNSEALED`].
const MAX_HELD: usize = 8;
const _: () = assert!(MAX_HELD as u64 <= super::MAX_UNSEALED / 2 && MAX_HELD <= MAX_SHARES);
/// The longest that a share waits.
const MAX_DELAY: Duration = Duration::from_millis(50);
/// The time after a decision from which a leader counts as paused.
const PAUSE: Duration = Duration::from_millis(5);
/// A node that has forwarded a transaction or polled is taken to wait for this long.
const WAIT: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct Lazy {
    /// The shares that are signed but not sent, by ascending height.
    held: Vec<SealShare>,
    /// The highest block whose share has gone to a remote signer.
    expected: Height,
    /// Shares up to this height do not wait.
    wanted: Height,
    /// The members that wait for commits, each until this time.
    members: BTreeMap<NodeId, Tick>,
    /// Non-members accept only sealed blocks. One waits until this time.
    outsider: Tick,
    /// Whether every commit notice is due in this step.
    are_notices_due: bool,
}

impl Lazy {
    /// Whether this group's members delay anything. The root group's seals start epochs and views, and a large group has
    /// its shares collected.
    pub(crate) fn applies<S>(cx: &Context<S>) -> bool {
        let members = &cx.members;
        let is_small = members.committee().size() > 1 && !members.committee().is_large();
        !members.is_bft() && is_small && members.instance().group != GroupId::ROOT
    }

    /// Whether a share waits, or will once it is signed.
    pub(crate) fn has_shares(&self) -> bool {
        !self.held.is_empty() || self.expected > self.wanted
    }

    /// Takes this member's share of the block that it has just executed.
    pub(crate) fn hold<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, share: SealShare) {
        let height = share.outcome.height;
        let has_envelope = || cx.ledger.outbox().any(|(_, sent_at)| sent_at == height);
        let is_awaited = share.outcome.next_epoch.is_some()
            || step.now.tick < self.outsider
            || (!cx.mutant.is(PlantedFault::EnvelopesWaitForTimer)
                && (cx.round != Round::Alone || has_envelope()));
        if self.held.is_empty() {
            step.effects.timers.push((Timer::Shares, MAX_DELAY));
        }
        self.held.push(share);
        if is_awaited || self.held.len() >= MAX_HELD {
            self.want(height);
        }
    }

    /// Notes that a block's share is at a remote signer, so that a pause before its return covers it too.
    pub(crate) fn expect(&mut self, height: Height) {
        self.expected = self.expected.max(height);
    }

    /// Notes that a client or another member waits for the seal of a block.
    pub(crate) fn want(&mut self, height: Height) {
        self.wanted = self.wanted.max(height);
    }

    /// Notes that a node waits for the next blocks.
    pub(crate) fn on_awaited<S: Store>(&mut self, cx: &Context<S>, now: Tick, node: Option<NodeId>) {
        let until = Tick(now.0.saturating_add(WAIT));
        if let Some(member) = node.filter(|node| cx.members.contains(node)) {
            self.members.insert(member, until);
        } else {
            self.outsider = until;
            self.want(cx.ledger.tip().height);
        }
    }

    /// Restarts the leader's wait for its next block.
    pub(crate) fn on_decided(step: &mut Step) {
        step.effects.timers.push((Timer::Pause, PAUSE));
    }

    /// Makes all commit notices due, and the shares too if no block is in flight that they could wait for.
    pub(crate) fn on_pause(&mut self, has_undecided: bool) {
        self.are_notices_due = true;
        if !has_undecided {
            self.want_all();
        }
    }

    pub(crate) fn want_all(&mut self) {
        self.want(self.held.last().map_or(0, |share| share.outcome.height).max(self.expected));
    }

    /// Whether a member's commit notice must leave in this step. Members need it to sign their own shares.
    pub(crate) fn is_notice_due(&self, now: Tick, member: &NodeId) -> bool {
        self.are_notices_due
            || self.due_shares() > 0
            || self.members.get(member).is_some_and(|until| now < *until)
    }

    /// Ends a step by sending the shares that are due. Later ones stay, or members would keep prompting each other.
    pub(crate) fn flush(&mut self, step: &mut Step) {
        self.are_notices_due = false;
        let shares: Vec<SealShare> = self.held.drain(..self.due_shares()).collect();
        for shares in shares.chunks(MAX_SHARES) {
            let message = Message::Shares { again: false, shares: shares.to_vec() };
            step.send(Recipient::Validators, Class::Consensus, &message);
        }
    }

    fn due_shares(&self) -> usize {
        self.held.partition_point(|share| share.outcome.height <= self.wanted)
    }
}
