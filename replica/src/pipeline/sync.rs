//! Heartbeats and block sync.

use super::Pipeline;
use crate::context::Step;
use crate::event::{Class, Now, Recipient};
use crate::message::{Heartbeat, Message};
use crate::peers::{HEARTBEAT, LARGE_GROUP_BEATS};
use crate::verify::Arrival;
use std::sync::Arc;
use witan_ledger::Store;
use witan_types::{Height, NodeId, SealedBlock, ValidatorIndex};

/// In a large group, a silent member is asked only in every this many periods.
const ASKED_EVERY: u128 = 8;

/// The number of a large group's heartbeat period. The timer may fire slightly before an interval ends.
fn period(now: Now) -> u128 {
    (now.tick.0 + HEARTBEAT / 2).as_millis() / (HEARTBEAT * LARGE_GROUP_BEATS).as_millis()
}

impl<S: Store> Pipeline<S> {
    pub(super) fn heartbeat(&self, now: Now) -> Heartbeat {
        let kept = self.abandoned().unwrap_or(Height::MAX);
        let (executed, sealed) = (self.cx.ledger.tip().height.min(kept), self.sealed().min(kept));
        Heartbeat {
            wall_ms: now.wall_ms,
            executed,
            sealed,
            votes: self.votes(),
            reaches_quorum: self.reaches_quorum(now),
        }
    }

    /// Sends the heartbeats of one interval, and the clock probes. A large group's collectors get one only in some
    /// intervals, which all groups of a node share, or when this member's ability to vote has changed.
    pub(super) fn send_heartbeats(&mut self, step: &mut Step) {
        let heartbeat = self.heartbeat(step.now);
        let beat = Some((period(step.now), heartbeat.votes, heartbeat.reaches_quorum));
        let is_quiet =
            std::mem::replace(&mut self.last_beat, beat) == beat && self.cx.members.own_index().is_some();
        let members = &self.cx.members;
        let collects =
            |node: &NodeId| members.index_of(node).is_some_and(|it| members.collectors().contains(it));
        for node in self.cx.peers.connected().filter(|node| !(is_quiet && collects(node))) {
            self.send_heartbeat(step, node, heartbeat);
        }
        // A follower's heartbeats are requests anyway.
        if members.own_index().is_some() {
            let probes = self.cx.peers.take_probes(step.now, members).into_iter();
            step.effects.requests.extend(probes.map(|node| (node, Message::Heartbeat(heartbeat))));
        }
    }

    /// Sends a heartbeat: one-way between validators, and otherwise as a request if the peer may have a replica. A silent
    /// member is asked too, because it sends none to a validator that a later epoch has removed.
    pub(super) fn send_heartbeat(&self, step: &mut Step, node: NodeId, heartbeat: Heartbeat) {
        let (message, members) = (Message::Heartbeat(heartbeat), &self.cx.members);
        // Under overload all members seem silent, and asking them all would double the traffic.
        let turn =
            |index: ValidatorIndex| (period(step.now) + u128::from(index.0)).is_multiple_of(ASKED_EVERY);
        let may_ask = || !members.committee().is_large() || members.index_of(&node).is_some_and(turn);
        match (members.own_index().is_some(), members.contains(&node)) {
            (true, true)
                if !self.cx.peers.is_reachable(step.now, &node) && may_ask() && self.is_cut_off(step.now) =>
            {
                step.effects.requests.push((node, message));
            }
            (true, true) => step.send(Recipient::Node(node), Class::Sync, &message),
            _ if members.is_outsider(&node) => {}
            (false, _) => step.effects.requests.push((node, message)),
            // The members may have been replaced in an epoch that this node has not reached.
            (true, false) if self.is_cut_off(step.now) => step.effects.requests.push((node, message)),
            _ => {}
        }
    }

    /// Returns the sender if it is a member that is ahead while nothing was executed here since the last
    /// heartbeat: consensus messages may be lost. Fetching sealed blocks may not close the gap, because
    /// sealing them may need this node's share.
    pub(super) fn on_heartbeat(
        &mut self,
        step: &mut Step,
        from: NodeId,
        (heartbeat, arrival): (Heartbeat, Arrival),
    ) -> Option<ValidatorIndex> {
        self.cx.peers.on_heartbeat(step.now, from, heartbeat);
        self.cx.peers.on_timestamp(step.now, &from, heartbeat.wall_ms, arrival);
        let member = self.cx.members.index_of(&from);
        if member.is_some() && from != self.cx.members.own_node() {
            self.screening.report(from, heartbeat.sealed);
        }
        self.fetch_if_needed(step);
        let tip = self.cx.ledger.tip().height;
        member.filter(|_| heartbeat.executed > tip && self.block_fetcher.last_progress().0 == tip)
    }

    pub(super) fn fetch(&mut self, step: &mut Step) {
        let is_complete = (self.has_ended() && self.sealed() == self.cx.ledger.tip().height)
            || self.sealing.is_dropped(self.sealed().saturating_add(1));
        if let Some(height) = self.block_fetcher.sought_height() {
            self.block_fetcher.request(&self.cx, step, height.saturating_sub(1));
        } else if !self.writes.is_full() && !is_complete {
            self.block_fetcher.request(&self.cx, step, self.sealing.sealed());
        }
    }

    /// Fetches blocks if the engine asked for them, or if this node has no engine to decide them.
    pub(super) fn fetch_if_needed(&mut self, step: &mut Step) {
        if !self.cx.has_engine || self.block_fetcher.target() > self.sealed() {
            self.fetch(step);
        }
    }

    /// Fetches more blocks without waiting for a heartbeat.
    pub(super) fn continue_fetching(&mut self, step: &mut Step) {
        if self.is_far_behind() {
            self.fetch(step);
        }
        self.fetch_if_needed(step);
    }

    /// Executes fetched blocks, whose seals are already verified, and compares each result with its seal.
    ///
    /// # Panics
    /// If a local result differs from the sealed one, because continuing would spread the damage.
    pub(super) fn on_blocks(&mut self, step: &mut Step, from: NodeId, blocks: Vec<SealedBlock>) {
        if !self.block_fetcher.is_waiting_for(&from) {
            return;
        }
        let (was_empty, before) = (blocks.is_empty(), self.sealed());
        for sealed in blocks {
            self.block_fetcher.on_header(&sealed.block.header);
            if sealed.block.header.height > self.sealed() && !self.apply_sealed(step, from, sealed) {
                break;
            }
        }
        self.execute_decided(step);
        self.seal_ready(step);
        let was_useful = self.sealed() > before;
        self.block_fetcher.on_response(&from, was_empty, was_useful);
        if was_useful {
            self.continue_fetching(step);
        }
    }

    /// Applies a sealed block, or only its seal if the block is already executed. Returns false if it is not
    /// the next block of this chain.
    fn apply_sealed(
        &mut self,
        step: &mut Step,
        from: NodeId,
        SealedBlock { block, seal }: SealedBlock,
    ) -> bool {
        if block.header.height != self.sealed().saturating_add(1) {
            return false;
        }
        // Two recoveries from one snapshot can share their number and keys, so a valid seal may be of the other branch.
        let base = self.cx.members.base().height;
        let may_be_foreign = self.imposed == Some(block.header.epoch) && self.sealed() == base;
        if block.header.height == self.cx.ledger.tip().height.saturating_add(1) {
            if self.has_ended() {
                return false;
            }
            if block.header.parent != self.cx.ledger.tip_outcome().block_id {
                self.has_forked |= self.cx.peers.counts(&from);
                return false;
            }
            self.batches.mark_executed(&self.cx, &block, &block);
            self.prefetch(&block);
            let executed = self.cx.execute(Arc::new(block));
            if may_be_foreign && executed.commit.outcome != seal.outcome {
                step.effects.rewind = Some(base);
                self.halt_at(base);
                return false;
            }
            self.on_executed(step, executed);
        } else if may_be_foreign
            && self
                .cx
                .ledger
                .outcome(block.header.height)
                .is_some_and(|own| own.block_id != seal.outcome.block_id)
        {
            return false;
        }
        self.sealing.accept(seal).map(|sealed| self.write_seal(step, sealed)).is_some()
    }
}
