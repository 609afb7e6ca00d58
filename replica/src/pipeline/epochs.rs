//! The pipeline at an epoch boundary: it stops at the epoch's last block, and resets the components that belong to one
//! committee. The ledger, the mempool and the inbox carry over.

use super::Pipeline;
use crate::commit::Sealing;
use crate::context::Step;
use crate::event::{Class, Now, Recipient};
use crate::faults::PlantedFault;
use crate::membership::Membership;
use crate::message::Message;
use crate::propose::Proposer;
use crate::relay::Outbox;
use crate::screening::Screening;
use crate::signing::Records;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_ledger::configuration::ImposedEpoch;
use witan_ledger::{Directory, Store};
use witan_types::{Block, Contents, Epoch, GroupId, Height, NodeId, Recovery, Seal, SealedHeader, View};

/// A joiner counts as caught up within this many blocks of the group.
const CAUGHT_UP: u64 = 16;

impl<S: Store> Pipeline<S> {
    /// Whether the tip is the last block of this epoch.
    pub(crate) fn has_ended(&self) -> bool {
        let is_closed =
            self.cx.ledger.next_epoch().is_some_and(|next| next.epoch() > self.cx.members.instance().epoch);
        (is_closed && !self.cx.mutant.is(PlantedFault::ExecutesPastClosingBlock))
            || self.sealing.is_dropped(self.cx.ledger.tip().height.saturating_add(1))
    }

    pub(super) fn is_in_first_epoch(&self) -> bool {
        let instance = self.cx.members.instance();
        instance.epoch == self.cx.directory.first_epoch(instance.group)
    }

    /// Whether this node follows the group closely enough to vote in it.
    pub(crate) fn is_caught_up(&self, now: Now) -> bool {
        let elsewhere = self.cx.peers.sealed_elsewhere(&self.cx.members);
        // A group's only member has no peer to compare with.
        let decides_alone = self.cx.members.own_index().is_some() && self.cx.members.deciding_quorum() == 1;
        decides_alone
            || ((1..=self.sealed().saturating_add(CAUGHT_UP)).contains(&elsewhere)
                && self.reaches_quorum(now))
    }

    /// Whether this member makes no progress and reaches no quorum, although the network may have changed its members.
    pub(super) fn is_cut_off(&self, now: Now) -> bool {
        self.block_fetcher.is_stalled() && !self.reaches_quorum(now)
    }

    pub(crate) fn set_directory(&mut self, directory: Arc<Directory>) {
        self.cx.members.set_outsiders(&directory);
        self.outbox = Outbox::new(&directory, &self.cx.members);
        self.inbox.on_directory(&directory);
        self.cx.directory = directory;
    }

    /// Handles the seal of the epoch's last block, which members send because they no longer answer for this epoch.
    pub(super) fn on_closing_seal(&mut self, step: &mut Step, from: NodeId, seal: Seal) {
        let height = seal.outcome.height;
        self.sealing.accept(seal).into_iter().for_each(|sealed| self.write_seal(step, sealed));
        if self.sealed() < height {
            self.cx.peers.on_seal(step.now, from, height);
            self.on_behind(step, height);
        }
    }

    /// Stops signing, and accepts no block above `height`, which is the last that a recovery keeps.
    pub(crate) fn halt_at(&mut self, height: Height) {
        self.sealing.set_ceiling(Some(height));
        self.stop_voting();
    }

    pub(crate) fn stop_voting(&mut self) {
        self.cx.members.stop_signing();
        (self.cx.has_engine, self.screening, self.epoch.lazy) = Default::default();
    }

    pub(crate) fn is_halted(&self) -> bool {
        self.sealing.is_dropped(Height::MAX)
    }

    /// Adopts a sealed view. A member that it removes becomes a follower, and passes its transactions on.
    pub(crate) fn set_view(&mut self, step: &mut Step, view: View) {
        // A first epoch's view changes only after all members have promised, so one without records has lost them.
        if self.screening.blocks_engine() && self.is_in_first_epoch() {
            self.fail_screening(step, self.sealed());
        }
        self.cx.members.set_view(view);
        if self.cx.members.own_index().is_some_and(|me| !view.members.contains(me)) {
            self.cx.members.stop_signing();
            (self.cx.has_engine, self.screening, self.proposer) =
                (false, Screening::default(), Proposer::new(step.now));
            self.outbox.clear_routes();
            self.pool.on_epoch(&self.cx, step);
            self.continue_fetching(step);
        }
    }

    /// The height above which this ledger must not be served, because a recovery has or may have discarded its blocks.
    pub(crate) fn abandoned(&self) -> Option<Height> {
        if self.is_root_abandoned { Some(0) } else { self.abandoned }
    }

    pub(crate) fn set_abandoned(&mut self, kept: Option<Height>) {
        self.abandoned = kept;
    }

    /// The shards whose channels with this one need a repair. An abandoned ledger is no evidence of that.
    pub(crate) fn broken_channels(&self) -> Vec<GroupId> {
        if self.abandoned.is_some() { Vec::new() } else { self.inbox.losses.broken_channels(self.sealed()) }
    }

    pub(crate) fn unverified_channels(&self) -> Vec<GroupId> {
        if self.abandoned.is_some() {
            Vec::new()
        } else {
            self.inbox.losses.unverified_channels(self.sealed())
        }
    }

    /// For each source group, the highest `count` of an envelope that this group may still execute.
    pub(crate) fn waiting(&self, count: fn(&Contents) -> u64) -> BTreeMap<GroupId, u64> {
        let logged =
            self.epoch.logged.envelopes().filter(|it| !self.cx.directory.is_dropped(&it.seal.outcome));
        self.inbox.highest(logged, count)
    }

    /// Tracks the blocks in the records with which the epoch's engine will start.
    pub(crate) fn restore_logged(&mut self, records: &Records) {
        self.epoch.logged.extend(&self.cx, records.blocks(self.cx.members.entry().engine), false);
    }

    pub(crate) fn on_logged(&mut self, blocks: Vec<Arc<Block>>) {
        self.epoch.logged.extend(&self.cx, blocks, true);
    }

    /// Checks the logged blocks against a new directory.
    pub(crate) fn check_logged(&mut self, now: Now) {
        let has_quorum = self.reaches_quorum(now);
        self.epoch.logged.on_directory(&self.cx, has_quorum);
    }

    /// Whether the consensus log depends on a block that another group's recovery has dropped.
    pub(crate) fn has_outdated_log(&self) -> bool {
        self.epoch.logged.depends_on_dropped()
    }

    /// Whether the engine gets neither messages nor timeouts.
    pub(crate) fn is_suspended(&self) -> bool {
        self.is_overloaded() || self.has_outdated_log()
    }

    pub(crate) fn set_root_abandoned(&mut self, is_abandoned: bool) {
        self.is_root_abandoned = is_abandoned;
    }

    /// Whether nothing was executed or sealed between the last two heartbeats, or since.
    pub(crate) fn is_stalled(&self) -> bool {
        self.block_fetcher.is_stalled() && self.block_fetcher.last_progress().1 == self.sealed()
    }

    /// Whether a shard's recovery was replaced by another one before it got a block, where the root group's state does not
    /// say so. The error is the recovery whose base block has to be fetched to tell.
    pub(crate) fn is_replaced(&self, recovery: &Recovery) -> Result<bool, &Recovery> {
        let before = Epoch(recovery.epoch.0.saturating_sub(1));
        let base_epoch = |it: &Recovery| self.block_fetcher.epoch_of(&it.block_id);
        let (directory, group) = (&self.cx.directory, recovery.group);
        if group != GroupId::ROOT && directory.generation_of(group, recovery.epoch) > 0 {
            // The shard reports where the earlier epoch ended only with its next block, which may need this node's vote.
            let earlier = directory.epochs(group).rev().find(|record| record.epoch < recovery.epoch);
            let latest =
                directory.recoveries(group, recovery.epoch).last().map(|it| &it.certificate.recovery);
            if let Some(latest) = latest.filter(|it| it.height > recovery.height)
                && earlier.is_some_and(|record| record.closed.is_none())
            {
                return base_epoch(latest).map(|epoch| epoch < recovery.epoch).ok_or(latest);
            }
        }
        let effective = directory.effective_recovery(group, before, base_epoch);
        Ok(effective.transpose()?.is_some_and(|it| it.epoch != recovery.epoch))
    }

    /// Has block sync fetch what [`Pipeline::is_replaced`] lacks, once it has reached the base of the `due` recovery.
    pub(crate) fn resolve_recovery(&mut self, due: Option<&Recovery>) {
        let later = due.filter(|it| it.height == self.sealed()).and_then(|it| self.is_replaced(it).err());
        let block = later.map(|it| (it.height, it.block_id));
        self.block_fetcher.seek(block);
    }

    pub(crate) fn impose(&mut self, imposed: ImposedEpoch) {
        self.imposed = Some(imposed.recovery().epoch);
        self.cx.ledger.impose_epoch(imposed);
        // Envelopes that waited through the outage may be of lost blocks, and their source's recovery cannot see them.
        // The others are retransmitted.
        self.inbox = Default::default();
    }

    /// Starts the epoch of `members` after the tip, which is sealed and durable.
    pub(crate) fn enter_epoch(&mut self, step: &mut Step, members: Membership, is_screened: bool) {
        let sealed = self.sealed();
        self.announce_closing_seal(step, &members);
        step.tag(self.cx.members.instance().epoch);
        (self.cx.members, self.cx.has_engine, self.has_forked) = (members, false, false);
        self.cx.peers.sync_with(&mut self.cx.members);
        self.set_directory(Arc::clone(&self.cx.directory));
        (self.sealing, self.proposer) = (Sealing::new(sealed), Proposer::new(step.now));
        self.epoch = super::EpochState::default();
        self.doubt_position(step.now);
        self.batches.on_epoch(&self.cx, step, &mut self.pool);
        self.screening = if is_screened { Screening::start(sealed) } else { Screening::default() };
        for node in self.cx.peers.connected().collect::<Vec<_>>() {
            if let Some(last) = self.cx.peers.heartbeat(&node).filter(|_| self.cx.members.contains(&node)) {
                self.screening.report(node, last.sealed);
            }
            self.send_heartbeat(step, node, self.heartbeat(step.now));
        }
        self.continue_fetching(step);
    }

    /// Sends the last block's seal to the old and the new members, unless it is old news.
    fn announce_closing_seal(&self, step: &mut Step, next: &Membership) {
        let (header, own) = (self.cx.ledger.tip().clone(), &self.cx.members);
        let seal =
            self.cx.ledger.store().seal(header.height).filter(|seal| seal.outcome.next_epoch.is_some());
        if let Some(seal) = seal.filter(|_| own.own_index().is_some() && !self.is_far_behind()) {
            let message = Message::SealedHeader(SealedHeader { header, seal });
            let nodes: BTreeSet<&NodeId> = own.nodes().iter().chain(next.nodes()).collect();
            for node in nodes.into_iter().filter(|node| **node != own.own_node()) {
                step.send(Recipient::Node(*node), Class::Consensus, &message);
            }
        }
    }
}
