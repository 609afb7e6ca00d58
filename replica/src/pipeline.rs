//! The engine-independent part of a replica. It connects the components along the path of a block: admit,
//! propose, execute, seal, write and relay, with block sync as the second source of blocks.
//!
//! The pipeline never calls the engine. It returns inputs for it to the replica, so an engine can start and
//! stop while the ledger and the mempool live on.

mod contact;
mod epochs;
mod facts;
mod intake;
mod lazy;
mod remote;
mod scheduling;
mod sync;

use crate::batches::{BatchFetcher, Batches};
use crate::commit::{Collection, Lazy, Sealing, WriteQueue};
use crate::context::{Context, Step};
use crate::event::{LowSpace, Now, Source, Timer, WriteSeq};
use crate::faults::PlantedFault;
use crate::message::{MAX_BLOCKS, Message};
use crate::peers::HEARTBEAT;
use crate::pool::Pool;
use crate::propose::{BlockValidator, Progress, Proposer, Sources};
use crate::relay::{Inbox, LoggedBlocks, Outbox};
use crate::screening::Screening;
use crate::sync::{BLOCK_BYTES_PER_SECOND, BlockFetcher, ServeQuota, read_blocks};
use crate::verify::{Arrival, Content};
use std::sync::Arc;
use witan_consensus::engine::{Draft, Tick, Turn, Verdict};
use witan_ledger::{BlockCommit, Executed, Limits, Mempool, Store};
use witan_types::{
    Block, BlockId, Envelope, Epoch, Height, NodeId, Outcome, SealShare, SealedHeader, ValidatorIndex,
};

/// Backpressure: with this many decided blocks waiting for the disk, the node suspends consensus. Otherwise
/// the queue would grow for as long as the disk is slower than the group.
const MAX_DECIDED: usize = 64;
/// A proposal counts as prefetched up to this many blocks above the tip, so that a false height cannot stop prefetching.
const PREFETCH_AHEAD: u64 = 16;

/// The parts that start empty in each epoch.
#[derive(Debug, Default)]
struct EpochState {
    batch_fetcher: BatchFetcher,
    validator: BlockValidator,
    collection: Collection,
    lazy: Lazy,
    logged: LoggedBlocks,
}

#[derive(Debug)]
pub(crate) struct Pipeline<S> {
    cx: Context<S>,
    screening: Screening,
    pool: Pool,
    batches: Batches,
    proposer: Proposer,
    epoch: EpochState,
    sealing: Sealing,
    writes: WriteQueue,
    inbox: Inbox,
    outbox: Outbox,
    block_fetcher: BlockFetcher,
    quota: ServeQuota,
    /// The highest block whose pages of the state tree were prefetched.
    prefetched: Height,
    /// Whether the operator has paused voting.
    is_paused: bool,
    refusal: Option<remote::Refusal>,
    /// Whether a crash-fault engine follows nobody.
    is_leaderless: bool,
    /// Whether a fetched sealed block did not extend this node's sealed tip.
    has_forked: bool,
    /// When a block was last sealed here, or a quorum last reported the same sealed height.
    confirmed_at: Option<Tick>,
    catch_up: facts::CatchUp,
    /// The last block that a recovery kept, if it discarded blocks that are sealed here.
    abandoned: Option<Height>,
    /// The host's verdict that the root group's ledger hides this shard's recoveries.
    is_root_abandoned: bool,
    /// The last epoch that was imposed on this replica.
    imposed: Option<Epoch>,
    /// The period of the last heartbeat, and whether it reported a vote and a quorum.
    last_beat: Option<(u128, bool, bool)>,
}

/// Construction and configuration.
impl<S: Store> Pipeline<S> {
    pub(crate) fn new(
        mut cx: Context<S>,
        now: Now,
        screening: Screening,
        (mempool, min_batch_bytes): (Limits, usize),
    ) -> Pipeline<S> {
        cx.peers.sync_with(&mut cx.members);
        Pipeline {
            screening,
            pool: Pool::new(mempool),
            batches: Batches::new(min_batch_bytes),
            proposer: Proposer::new(now),
            epoch: EpochState::default(),
            sealing: Sealing::new(cx.ledger.store().sealed_tip()),
            writes: WriteQueue::default(),
            inbox: Inbox::default(),
            outbox: Outbox::new(&cx.directory, &cx.members),
            block_fetcher: BlockFetcher::default(),
            quota: ServeQuota::new(BLOCK_BYTES_PER_SECOND),
            prefetched: 0,
            is_paused: false,
            refusal: None,
            is_leaderless: false,
            has_forked: false,
            confirmed_at: None,
            catch_up: facts::CatchUp::default(),
            abandoned: None,
            is_root_abandoned: false,
            imposed: None,
            last_beat: None,
            cx,
        }
    }

    /// Writes a new ledger's genesis block, and restores the stored batches and this node's seal shares.
    pub(crate) fn recover(
        &mut self,
        step: &mut Step,
        genesis: Option<Arc<BlockCommit>>,
        batches: Vec<(u64, Vec<u8>)>,
    ) {
        if let Some(commit) = genesis {
            step.effects.footprints.push(Default::default());
            self.writes.write_block(step, commit, Vec::new());
        }
        self.batches.restore(&self.cx, step, &mut self.pool, self.sealing.sealed(), batches);
        self.restore_shares();
    }

    /// Screens the stored seals, seals the blocks that need only this node's share, and starts the heartbeat.
    pub(crate) fn start(&mut self, step: &mut Step) {
        if let Some(height) = self.screening.find_stored_signature(&self.cx, self.sealing.sealed()) {
            self.fail_screening(step, height);
        }
        self.seal_ready(step);
        step.effects.timers.push((Timer::Heartbeat, HEARTBEAT / 10));
    }

    #[cfg(feature = "planted-faults")]
    pub(crate) fn with_ledger_mutant(self, fault: witan_ledger::two_phase::PlantedFault) -> Self {
        Pipeline { cx: Context { ledger: self.cx.ledger.planted(fault), ..self.cx }, ..self }
    }

    #[cfg(feature = "planted-faults")]
    pub(crate) fn enable_mutant(&mut self, fault: PlantedFault) {
        self.cx.mutant = crate::faults::Mutant::new(fault);
        if fault == PlantedFault::UnboundedMempool {
            let max = u32::MAX as usize;
            self.pool = Pool::new(Limits { max_transactions: max, max_bytes: max, max_per_signer: max });
        }
    }

    pub(crate) fn set_upgradable(&mut self, protocol: u32) {
        self.pool.set_upgradable(protocol);
    }

    pub(crate) fn set_low_space(&mut self, space: LowSpace) {
        self.pool.set_low_space(space);
    }

    pub(crate) fn on_engine_started(&mut self) {
        self.cx.has_engine = true;
    }

    pub(crate) fn set_stretch(&mut self, factor: u32) {
        self.cx.stretch = factor.max(1);
    }

    pub(crate) fn set_paused(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    pub(crate) fn hold_block_sync(&mut self, is_held: bool) {
        self.block_fetcher.hold(is_held);
    }
}

/// Queries.
impl<S: Store> Pipeline<S> {
    pub(crate) fn context(&self) -> &Context<S> {
        &self.cx
    }

    pub(crate) fn mempool(&self) -> &Mempool {
        self.pool.mempool()
    }

    pub(crate) fn sealed(&self) -> Height {
        self.sealing.sealed()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused
    }

    pub(crate) fn has_forked(&self) -> bool {
        self.has_forked
    }

    /// Whether the disk is so far behind that messages to the engine are dropped. Afterwards the node catches
    /// up as it does after any outage.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.batches.decided().len() >= MAX_DECIDED && self.writes.is_full()
    }

    /// Whether the group's sealed height is more than half a full block response ahead of this node's.
    fn is_far_behind(&self) -> bool {
        self.cx.peers.sealed_elsewhere(&self.cx.members).saturating_sub(self.sealed()) > MAX_BLOCKS as u64 / 2
    }

    /// The reachable voting validators, including this node if it votes.
    pub(crate) fn voters(&self, now: Now) -> Vec<ValidatorIndex> {
        self.cx.peers.voters(now, &self.cx.members, self.votes())
    }

    pub(crate) fn reaches_quorum(&self, now: Now) -> bool {
        self.voters(now).len() >= self.cx.members.deciding_quorum() && self.abandoned().is_none()
    }

    fn is_first_block_due(&self, now: Now) -> bool {
        self.cx.ledger.tip().height == self.cx.members.base().height && self.reaches_quorum(now)
    }

    /// Whether there is pending work that needs a block.
    pub(crate) fn has_work(&self, now: Now) -> bool {
        let pacing = self.proposer.pacing(&self.cx, now, (&self.pool, &self.batches, &self.inbox));
        !self.has_ended() && (pacing.has_work() || self.is_first_block_due(now))
    }
}

/// Inputs from peers and timers.
impl<S: Store> Pipeline<S> {
    pub(crate) fn on_envelope(&mut self, envelope: Arc<Envelope>) {
        let group = self.cx.members.instance().group;
        let is_dropped = self.cx.directory.is_dropped(&envelope.seal.outcome);
        if envelope.contents.destination == group && envelope.source() != group && !is_dropped {
            self.inbox.losses.check(envelope.source(), &self.cx.directory, &self.cx.ledger);
            self.inbox.insert(envelope, &self.cx.ledger);
        }
    }

    /// Handles a message that is not for the engine. Returns a member that the engine should query.
    pub(crate) fn on_message(
        &mut self,
        step: &mut Step,
        source: Source,
        (content, arrival): (Content, Arrival),
    ) -> Option<ValidatorIndex> {
        match content {
            Content::Transactions(list) => {
                self.on_forwarded(step, source);
                let added = self.pool.on_transactions(&self.cx, step, source, list);
                self.batches.disseminate(&self.cx, step, &mut self.pool, added);
            }
            Content::Batch(batch) => {
                self.on_forwarded(step, source);
                if self.batches.on_batch(&self.cx, step, &mut self.pool, source.node(), batch) {
                    self.execute_decided(step);
                }
            }
            Content::OtherEpoch(header) => {
                self.block_fetcher.on_header(&header);
                self.on_blocks(step, source.node(), Vec::new());
            }
            Content::Plain(message) => return self.on_plain_message(step, source.node(), *message, arrival),
            Content::Engine(..)
            | Content::Recovery(..)
            | Content::Branch(_)
            | Content::Early(_)
            | Content::Ignored => {}
        }
        None
    }

    fn on_plain_message(
        &mut self,
        step: &mut Step,
        from: NodeId,
        message: Message,
        arrival: Arrival,
    ) -> Option<ValidatorIndex> {
        match message {
            Message::Heartbeat(heartbeat) => return self.on_heartbeat(step, from, (heartbeat, arrival)),
            Message::Shares { again, shares } => {
                self.epoch.lazy.want(shares.last().map_or(0, |share| share.outcome.height));
                self.sealing.on_shares(&self.cx, step, from, again, shares);
                self.seal_ready(step);
            }
            Message::Seals(seals) => {
                seals.into_iter().for_each(|seal| self.sealing.add_seal(seal));
                self.seal_ready(step);
            }
            Message::Blocks(blocks) => self.on_blocks(step, from, blocks),
            Message::SealedHeader(sealed) if sealed.seal.outcome.next_epoch.is_some() => {
                self.on_closing_seal(step, from, sealed.seal);
            }
            Message::SealedHeader(sealed) => {
                let is_follower = self.cx.members.own_index().is_none();
                if is_follower && self.cx.peers.on_seal(step.now, from, sealed.header.height) {
                    self.fetch_if_needed(step);
                }
            }
            Message::Envelope(envelope) => self.on_envelope(envelope),
            Message::BatchHeld { name, by, signature } => {
                self.batches.on_acknowledged(&self.cx, step, &mut self.pool, &name, (by, signature));
            }
            Message::BatchReady(held) => self.batches.on_certificate(&self.cx.ledger, step.now.tick, held),
            Message::Batches(lists) => {
                if self.epoch.batch_fetcher.on_response(&self.cx, step, &mut self.batches, from, lists) {
                    self.execute_decided(step);
                }
            }
            // These are handled by `respond` or by the host, or arrive as another kind of content.
            Message::BlocksRequest { .. }
            | Message::BatchesRequest(_)
            | Message::Accepted
            | Message::Recovery(_)
            | Message::Recovered { .. }
            | Message::Branch(_)
            | Message::Poll { .. }
            | Message::Marks { .. }
            | Message::Engine(_)
            | Message::Batch(_)
            | Message::Transactions(_) => {}
        }
        None
    }

    /// Builds the response to a request. A peer that has used up its quota gets an empty one.
    pub(crate) fn respond(&mut self, now: Now, to: NodeId, request: &Content) -> Message {
        let Content::Plain(request) = request else { return Message::Accepted };
        let is_member = self.cx.members.contains(&to);
        let (response, cost) = match &**request {
            Message::Heartbeat(_) => return Message::Heartbeat(self.heartbeat(now)),
            Message::BlocksRequest { .. } if self.abandoned().is_some() => return Message::Blocks(Vec::new()),
            Message::BlocksRequest { from } if self.quota.charge(now.tick, is_member, to, 0) => {
                let limit = self.cx.peers.response_limit(&to, *from);
                let (blocks, cost) =
                    read_blocks(self.cx.ledger.store(), (*from).max(1)..=self.sealed(), limit);
                (Message::Blocks(blocks), cost)
            }
            Message::BlocksRequest { .. } => return Message::Blocks(Vec::new()),
            Message::BatchesRequest(digests) if is_member => {
                let digests =
                    if self.quota.charge(now.tick, is_member, to, 0) { digests.as_slice() } else { &[] };
                let (lists, cost) =
                    self.epoch.batch_fetcher.serve(&self.cx.ledger, &self.batches, to, digests);
                (Message::Batches(lists), cost)
            }
            _ => return Message::Accepted,
        };
        self.quota.charge(now.tick, is_member, to, cost);
        response
    }

    pub(crate) fn on_request_failed(&mut self, step: &mut Step, node: &NodeId) {
        self.block_fetcher.on_failure(step.now, node);
        self.epoch.batch_fetcher.on_failure(&self.cx, step, &self.batches, node);
    }

    pub(crate) fn on_peer_up(&mut self, step: &mut Step, node: NodeId) {
        if self.cx.peers.connect(step.now, node, self.cx.members.contains(&node)) {
            self.send_heartbeat(step, node, self.heartbeat(step.now));
        }
        // What was lost with the old connection should not wait for a backoff.
        if self.cx.directory.validators().iter().any(|validator| validator.node == node) {
            self.pool.reset_backoff();
            self.outbox.reset_backoff();
        }
    }

    pub(crate) fn on_peer_collects(&mut self, node: NodeId) {
        self.cx.peers.add_collector(node);
        self.cx.peers.sync_with(&mut self.cx.members);
    }

    pub(crate) fn on_peer_down(&mut self, step: &mut Step, node: &NodeId) {
        self.cx.peers.disconnect(node);
        self.cx.peers.sync_with(&mut self.cx.members);
        self.on_request_failed(step, node);
    }

    pub(crate) fn on_peer_pruned(&mut self, node: &NodeId, floor: Height) {
        self.cx.peers.set_floor(node, floor);
    }

    pub(crate) fn on_timer(&mut self, step: &mut Step, timer: &Timer) {
        match timer {
            Timer::Heartbeat => self.on_heartbeat_timer(step),
            Timer::Gather => self.batches.flush_if_due(&self.cx, step, &mut self.pool),
            Timer::Due => self.proposer.on_due_timer(),
            Timer::Seal => self.epoch.collection.on_timer(&self.cx, step, &self.sealing),
            // Every step checks whether to propose, and the replica handles the timers that involve the engine.
            Timer::Propose
            | Timer::Engine(_)
            | Timer::Revalidate
            | Timer::Reads
            | Timer::LookAhead
            | Timer::Pause
            | Timer::Remind
            | Timer::Shares => {}
        }
    }

    /// Runs once a second: retransmits what may be lost, sends heartbeats, and fetches blocks if this node is
    /// stalled or behind.
    fn on_heartbeat_timer(&mut self, step: &mut Step) {
        if self.is_level_with_quorum(step.now) {
            self.confirmed_at = Some(step.now.tick);
        }
        self.sample_quorum_height(step.now);
        self.sealing.on_heartbeat();
        if self.block_fetcher.last_progress().1 == self.sealed() && !Collection::is_active(&self.cx) {
            self.sealing.retransmit(step);
        }
        self.pool.on_heartbeat(&self.cx, step);
        self.epoch.batch_fetcher.on_heartbeat();
        self.batches.on_heartbeat(&self.cx, step, &mut self.pool);
        self.execute_decided(step);
        step.effects.relays.extend(self.outbox.retransmit(&self.cx.ledger, &self.inbox.take_missed_acks()));
        for shard in self.cx.directory.shards() {
            self.inbox.losses.check(shard, &self.cx.directory, &self.cx.ledger);
        }
        step.effects.timers.push((Timer::Heartbeat, HEARTBEAT));
        self.send_heartbeats(step);
        self.block_fetcher.on_heartbeat(self.cx.ledger.tip().height, self.sealed());
        if self.block_fetcher.is_stalled() {
            self.fetch(step);
        }
        self.continue_fetching(step);
    }

    /// A replica that lags has not seen its slots move, so it may still hold transactions on them.
    pub(crate) fn on_retired(&self, step: &mut Step) {
        step.effects.misrouted.extend(self.pool.own_transactions().cloned());
    }

    pub(crate) fn on_shutdown(&mut self, step: &mut Step) {
        self.pool.on_shutdown(&self.cx, step);
        self.epoch.lazy.on_pause(false);
    }
}

/// The engine's outputs and requests.
impl<S: Store> Pipeline<S> {
    pub(crate) fn validator(&mut self) -> &mut BlockValidator {
        &mut self.epoch.validator
    }

    pub(crate) fn validate(&mut self, step: &mut Step, block: Arc<Block>) -> Option<(BlockId, Verdict)> {
        self.prefetch(&block);
        self.pool.on_proposed(block.header.height, &block.payload);
        self.epoch.validator.validate(&self.cx, step, self.batches.store(), &mut self.proposer, block)
    }

    pub(crate) fn on_turn(&mut self, now: Now, turn: Turn) {
        self.proposer.on_turn(now, turn, &self.batches);
    }

    /// Returns the pending turn with its payload, once a block is due.
    pub(crate) fn propose(&mut self, step: &mut Step) -> Option<(Turn, Draft)> {
        if self.writes.is_full() || self.has_outdated_log() {
            return None;
        }
        let (sealed, is_stalled) = (self.sealed(), self.block_fetcher.is_stalled());
        let progress = Progress { sealed, is_stalled, is_first_block_due: self.is_first_block_due(step.now) };
        let sources = Sources { pool: &mut self.pool, batches: &mut self.batches, inbox: &self.inbox };
        let (turn, draft) = self.proposer.propose(&self.cx, step, sources, progress)?;
        self.pool.on_proposed(turn.height, &draft.payload);
        Some((turn, draft))
    }

    pub(crate) fn set_due_timer(&mut self, step: &mut Step) {
        self.proposer.set_due_timer(&self.cx, step, &self.pool);
    }

    pub(crate) fn await_seal(&mut self, step: &mut Step) {
        self.epoch.collection.await_seal(&self.cx, step, &self.sealing);
    }

    /// Records the term and leader of a crash-fault group.
    pub(crate) fn on_leader(&mut self, step: &mut Step, term: u64, leader: Option<ValidatorIndex>) {
        self.is_leaderless = leader.is_none();
        self.pool.on_leader(&self.cx, step, (term, leader));
    }

    /// Queues a decided block. It executes after its predecessors, once its batches are available.
    pub(crate) fn on_decided(&mut self, step: &mut Step, block: Arc<Block>) {
        self.batches.push_decided(block);
        self.execute_decided(step);
    }

    /// Fetches the blocks up to `height`, which peers' engines have truncated.
    pub(crate) fn on_behind(&mut self, step: &mut Step, height: Height) {
        self.block_fetcher.raise_target(height);
        self.fetch_if_needed(step);
    }
}

/// Execution, sealing and writing.
impl<S: Store> Pipeline<S> {
    /// Executes queued blocks until one lacks a batch, and requests that block's missing batches. Also stops
    /// while the disk is behind, because a block's state changes take more memory than the block.
    fn execute_decided(&mut self, step: &mut Step) {
        while let Some(block) = self.batches.decided().front().cloned() {
            // Block sync may have executed it already, and no block after the epoch's last one executes.
            if block.header.height <= self.cx.ledger.tip().height || self.has_ended() {
                self.batches.pop_decided();
                continue;
            }
            if self.writes.is_full() || self.has_outdated_log() {
                return;
            }
            let Some(inlined) = self.batches.inline(&self.cx.ledger, &block) else {
                return self.epoch.batch_fetcher.request(&self.cx, step, &self.batches);
            };
            self.batches.pop_decided();
            self.batches.mark_executed(&self.cx, &block, &inlined);
            let outcome = self.execute(step, inlined);
            if let Some(share) = self.sign(outcome) {
                self.send_share(step, block.header.proposer, share);
            }
            self.seal_ready(step);
        }
        self.epoch.batch_fetcher.cancel(step.now);
    }

    /// Starts reading the state tree's pages for a block, once for each height.
    fn prefetch(&mut self, block: &Block) {
        if block.header.height > self.prefetched {
            self.prefetched =
                block.header.height.min(self.cx.ledger.tip().height.saturating_add(PREFETCH_AHEAD));
            let batches = self.batches.store();
            let named =
                block.payload.named().filter_map(|held| batches.transactions(&held.name.digest)).flatten();
            self.cx.ledger.prefetch(block.payload.transactions().chain(named));
        }
    }

    /// Executes the next block, updates every component and issues the ledger write.
    fn execute(&mut self, step: &mut Step, block: Arc<Block>) -> Outcome {
        self.prefetch(&block);
        let executed = self.cx.execute(block);
        self.on_executed(step, executed)
    }

    fn on_executed(&mut self, step: &mut Step, executed: Executed) -> Outcome {
        let (header, outcome) = (&executed.commit.block.header, executed.commit.outcome.clone());
        let changes = self.pool.on_executed(&self.cx, step, &executed);
        self.inbox.on_executed(&self.cx.ledger);
        self.epoch.logged.refresh(&self.cx);
        self.proposer.on_executed(step.now, header, &changes);
        self.epoch.validator.on_executed(header.height);
        self.batches.on_executed(&self.cx, step, &mut self.pool);
        self.sealing.executed(header.clone(), outcome.clone());
        step.effects.misrouted.extend(changes.misrouted);
        if !changes.dropped.is_empty() {
            step.effects.notices.push(crate::event::Notice::Dropped(changes.dropped));
        }
        step.effects.footprints.push(executed.footprint);
        self.writes.write_block(step, executed.commit, changes.expired);
        outcome
    }

    /// Signs an execution result, unless this node is not a validator or screening withholds its shares. With a remote key,
    /// the share follows later.
    fn sign(&mut self, outcome: Outcome) -> Option<SealShare> {
        let (me, key) = self.cx.members.signer().filter(|_| !self.screening.blocks_shares())?;
        if key.is_remote() {
            self.sealing.await_signature(outcome.height);
            self.epoch.lazy.expect(outcome.height);
            return None;
        }
        let share = SealShare::sign(outcome, me, key);
        self.sealing.add_own(share.clone());
        Some(share)
    }

    fn send_share(&mut self, step: &mut Step, proposer: ValidatorIndex, share: SealShare) {
        if Lazy::applies(&self.cx) {
            self.epoch.lazy.hold(&self.cx, step, share);
        } else {
            self.epoch.collection.send_share(&self.cx, step, proposer, share);
        }
    }

    /// Recreates this node's shares above the last seal from the stored execution results.
    fn restore_shares(&mut self) {
        for height in self.sealed().saturating_add(1)..=self.cx.ledger.tip().height {
            if let (Some(block), Some(outcome)) =
                (self.cx.ledger.block(height), self.cx.ledger.outcome(height))
            {
                self.sealing.executed(block.header.clone(), outcome.clone());
                self.sign(outcome);
            }
        }
    }

    /// Assembles and writes every seal that has a quorum of shares, in height order.
    fn seal_ready(&mut self, step: &mut Step) {
        self.epoch.collection.announce(&self.cx, step, &mut self.sealing);
        while let Some(sealed) = self.sealing.next_seal(self.cx.members.committee()) {
            self.write_seal(step, sealed);
        }
    }

    /// Writes a seal and relays the block's envelopes. The block's proposer also gossips the header to
    /// non-members. A node that is far behind only writes, since other members did the rest long ago.
    fn write_seal(&mut self, step: &mut Step, sealed: SealedHeader) {
        if self.screening.finds_signature(&self.cx.members, &sealed) {
            self.fail_screening(step, sealed.header.height);
        }
        if !self.is_far_behind() {
            if self.cx.members.own_index() == Some(sealed.header.proposer) {
                step.effects.gossip.push(Message::SealedHeader(sealed.clone()));
            }
            self.outbox.on_sealed(&self.cx.ledger, step, &sealed.seal);
        }
        self.confirmed_at = Some(step.now.tick);
        self.writes.write_seal(step, sealed);
    }

    pub(crate) fn on_batches_durable(&mut self, step: &mut Step, number: u64) {
        self.batches.on_durable(&self.cx, step, &mut self.pool, number);
    }

    /// Emits the notifications for the ledger writes up to `seq`, which have become readable.
    pub(crate) fn on_written(&mut self, step: &mut Step, seq: WriteSeq) {
        self.writes.on_written(step, seq, |height| {
            self.cx.ledger.flushed(height);
            self.pool.on_written(height);
        });
        if let Some(height) =
            self.writes.last_unsynced().filter(|_| self.cx.mutant.is(PlantedFault::ForgetsAtWritten))
        {
            self.batches.on_stable(&self.cx, step, height);
        }
    }

    /// Resumes execution and fetching, which may have been waiting for the disk.
    pub(crate) fn resume(&mut self, step: &mut Step) {
        self.execute_decided(step);
        self.continue_fetching(step);
    }

    /// Handles the fsync of the ledger writes up to `seq`, and returns the seals among them. Those blocks are
    /// never re-executed, so their batches are deleted and the engine may truncate their records. Until then,
    /// recovery from power loss needs both.
    pub(crate) fn on_ledger_durable(&mut self, step: &mut Step, seq: WriteSeq) -> Vec<SealedHeader> {
        let stable = self.writes.on_durable(seq);
        if let Some(newest) = stable.last() {
            self.batches.on_stable(&self.cx, step, newest.header.height);
            self.screening.on_stable(newest.header.height);
        }
        stable
    }
}

/// Screening of a member without consensus records.
impl<S: Store> Pipeline<S> {
    pub(crate) fn is_screening(&self) -> bool {
        self.screening.blocks_engine()
    }

    /// Passes screening if this member has caught up, and then returns the newest durable sealed height.
    pub(crate) fn pass_screening(&mut self) -> Option<Height> {
        let members = &self.cx.members;
        // Any one member of a primary-backup shard may hold blocks that the others lack. Later epochs must start without a
        // failed member, and rely on log IDs.
        let is_first = self.is_in_first_epoch();
        let witnesses = if is_first { members.deciding_quorum() } else { members.committee().quorum() };
        self.screening.pass_if_caught_up(self.sealing.sealed(), witnesses)
    }

    fn fail_screening(&mut self, step: &mut Step, signed: Height) {
        self.screening = Screening::default();
        self.cx.members.stop_signing();
        self.outbox.clear_routes();
        step.effects.signed_before = Some(signed);
    }

    /// Signs and sends the withheld seal shares once the first consensus record is durable.
    pub(crate) fn on_records_durable(&mut self, step: &mut Step) {
        if self.screening.finish() {
            self.restore_shares();
            self.sealing.retransmit(step);
            self.seal_ready(step);
        }
    }
}
