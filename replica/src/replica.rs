//! The replica's state and its step function, which dispatches events to the other modules.

use crate::batches::Batches;
use crate::delivering::Delivery;
use crate::dissemination::Dissemination;
use crate::event::{Class, Effects, Event, Now, Outgoing, Recipient, Source, Timer, WriteSeq};
use crate::executing::{FreeKeys, Unwritten};
use crate::faults::Planted;
use crate::hosting::Hosted;
use crate::intake::Intake;
use crate::message::{BatchContents, Message};
use crate::open::{Identity, Promised};
use crate::proposing::Proposing;
use crate::relaying::Inbox;
use crate::relaying::routes::Route;
use crate::screening::Screening;
use crate::sealing::Sealing;
use crate::sync::{CatchUp, HEARTBEAT};
use crate::validating::Validating;
use crate::verify::{Content, VerifiedMessage};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::time::Duration;
use witan_consensus::engine::{Engine, EngineStatus, Input, Verified};
use witan_ledger::cost::EntrySizes;
use witan_ledger::{Ledger, Mempool, Origin, ProofWindow, Store};
use witan_types::{
    Committee, EngineKind, GroupId, Header, Height, NodeId, Outcome, SealedHeader, TxId, ValidatorIndex, Wire,
};

/// A snapshot of a group's status on this node.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// The group's ID.
    pub group: GroupId,
    /// The group's consensus engine.
    pub engine: EngineKind,
    /// The header of the latest executed block.
    pub tip: Header,
    /// The execution result of that block.
    pub outcome: Outcome,
    /// The latest sealed height.
    pub sealed: Height,
    /// The engine's status, if this node runs the engine.
    pub consensus: Option<EngineStatus>,
    /// The number of transactions in the mempool.
    pub mempool_count: usize,
    /// The total size of those transactions, in bytes.
    pub mempool_bytes: usize,
    /// The reachable voting validators, including this node if it votes.
    pub connected_validators: Vec<ValidatorIndex>,
    /// The quorum size.
    pub quorum: usize,
    /// Whether the group can produce blocks: this node reaches a quorum or, if it is not a validator, a
    /// validator reports reaching one.
    pub has_quorum: bool,
    /// The highest sealed height that at least one honest validator has, according to heartbeats.
    pub sealed_elsewhere: Height,
    /// Whether a fork was detected: a quorum sealed a chain that conflicts with this node's sealed chain.
    /// Members have lost their votes or are Byzantine.
    pub contradicted: bool,
    /// Whether this node has suspended consensus until its disk catches up.
    pub waits_for_disk: bool,
    /// Whether there is pending work that needs a block.
    pub has_work: bool,
    /// Time until the current view times out, if this node votes and the view timer is running.
    pub next_timeout: Option<Duration>,
    /// Each other validator's clock offset from this node, in milliseconds, according to recent heartbeats.
    pub clocks_ahead_ms: Vec<(ValidatorIndex, i64)>,
}

/// The host's interface to a replica, independent of the engine type.
pub trait Group: Send + Debug {
    /// Processes one event and returns the effects for the host to apply.
    fn step(&mut self, now: Now, event: Event) -> Effects;
    /// Returns the current status.
    fn status(&self, now: Now) -> GroupStatus;
    /// Returns the state trees of the latest blocks, for building proofs on another thread.
    fn proofs(&self) -> ProofWindow;
    /// Whether the transaction is in the mempool, is waiting for other groups, or was executed and has not
    /// expired. A caller that finds no receipt on disk can use this to tell that one is still to come.
    fn is_pending(&self, id: &TxId) -> bool;
    /// Whether any outgoing message is waiting for its consensus records to become durable.
    fn holds_back(&self) -> bool;
}

/// The state machine of one consensus group on one node.
#[derive(Debug)]
pub struct Replica<E: Engine, S: Store> {
    pub(crate) group: GroupId,
    pub(crate) committee: Committee,
    pub(crate) validators: Vec<NodeId>,
    /// The network's validators that are not members of this group. They normally have no replica of it.
    pub(crate) outsiders: Vec<NodeId>,
    pub(crate) identity: Identity,
    pub(crate) engine: Option<Hosted<E>>,
    /// The engine's startup state, kept while the engine waits for screening or for missing blocks.
    pub(crate) promised: Option<Promised>,
    pub(crate) screening: Screening,
    pub(crate) ledger: Ledger<S>,
    pub(crate) mempool: Mempool,
    pub(crate) sizes: EntrySizes,
    pub(crate) free_keys: FreeKeys,
    pub(crate) sealing: Sealing,
    pub(crate) proposing: Proposing,
    pub(crate) validating: Validating,
    pub(crate) inbox: Inbox,
    /// The last height whose envelope was retransmitted, by destination group.
    pub(crate) offered_again: BTreeMap<GroupId, Height>,
    /// The remote recipients of envelopes, by destination group.
    pub(crate) abroad: BTreeMap<GroupId, Route>,
    pub(crate) intake: Intake,
    pub(crate) batches: Batches,
    pub(crate) dissemination: Dissemination,
    pub(crate) delivery: Delivery,
    pub(crate) catch_up: CatchUp,
    /// The batching delay factor for blocks and batches.
    pub(crate) stretch: u32,
    /// Whether the operator has paused voting.
    pub(crate) is_voting_paused: bool,
    /// The block time for which `Timer::Due` is set, in Unix milliseconds.
    pub(crate) due_timer: Option<u64>,
    /// The sequence number of the last ledger write issued.
    pub(crate) written: WriteSeq,
    /// Writes that the host has not yet reported as `Written`.
    pub(crate) unwritten: VecDeque<(WriteSeq, Unwritten)>,
    /// The total size of the blocks in `unwritten`.
    pub(crate) unwritten_bytes: usize,
    /// Sealed headers that are written but not yet reported as durable.
    pub(crate) undurable: VecDeque<(WriteSeq, Box<SealedHeader>)>,
    pub(crate) planted: Planted,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether this node takes part in consensus.
    pub(crate) fn votes(&self) -> bool {
        // Every member of a new network is in screening until a quorum is up, so it must count toward that
        // quorum.
        let is_about_to_start = self.screening.holds_engine() && !self.is_well_behind();
        (self.engine.is_some() || is_about_to_start) && !self.is_voting_paused && !self.is_overwhelmed()
    }

    fn on_message(&mut self, now: Now, source: Source, message: VerifiedMessage, effects: &mut Effects) {
        match message.content {
            Content::Engine(..) if self.is_overwhelmed() => {}
            Content::Engine(message, blocks) => {
                if let Ok(message) = message.downcast::<Verified<E::Message>>() {
                    self.validating.arrived = blocks;
                    self.tell(now, Input::Message(*message), effects);
                    self.validating.arrived = Vec::new();
                }
            }
            Content::Transactions(transactions) => self.on_transactions(now, source, transactions, effects),
            Content::Batch(batch) => self.on_batch(now, source.node(), batch, effects),
            Content::Plain(message) => self.on_plain(now, source.node(), *message, effects),
        }
    }

    fn on_plain(&mut self, now: Now, from: NodeId, message: Message, effects: &mut Effects) {
        match message {
            Message::Shares { again, shares } => self.on_shares(from, again, shares, effects),
            Message::Seals(seals) => self.on_seals(seals, effects),
            Message::Heartbeat(heartbeat) => self.on_heartbeat(now, from, heartbeat, effects),
            Message::Blocks(blocks) => self.on_blocks(now, from, blocks, effects),
            Message::SealedHeader(sealed) => self.on_sealed_header(now, from, &sealed, effects),
            Message::Envelope(envelope) => self.on_envelope(envelope),
            Message::BatchHeld { name, by, signature } => self.on_held(now, &name, by, signature, effects),
            Message::BatchReady(held) => self.on_batch_ready(now, held),
            Message::Batches(lists) => {
                let lists = lists.into_iter().map(|BatchContents(list)| list).collect();
                self.on_batches(now, from, lists, effects);
            }
            // These are handled by `reply` or `on_message`, or need no action.
            Message::BlocksRequest { .. }
            | Message::BatchesRequest(_)
            | Message::Accepted
            | Message::Engine(_)
            | Message::Batch(_)
            | Message::Transactions(_) => {}
        }
    }

    /// Handles a failed request to `node`.
    fn on_unanswered(&mut self, now: Now, node: &NodeId, effects: &mut Effects) {
        self.catch_up.questions.unanswered(now.tick, node);
        self.on_batches_unanswered(now, node, effects);
    }

    fn on_timer(&mut self, now: Now, timer: Timer, effects: &mut Effects) {
        match timer {
            // The engine is receiving no messages, so a timeout would not mean that the view failed. Postpone
            // it.
            Timer::Engine(_) if self.is_overwhelmed() => effects.timers.push((timer, 2 * HEARTBEAT)),
            Timer::Engine(bytes) => {
                if let Ok(timer) = E::Timer::decode(&bytes) {
                    self.tell(now, Input::Timeout(timer), effects);
                }
            }
            Timer::Heartbeat => self.on_beat(now, effects),
            Timer::Gather => self.gather(now, effects),
            Timer::Propose => {}
            Timer::Due => self.due_timer = None,
            Timer::Revalidate => self.revalidate(now, effects),
        }
    }

    /// Runs once a second: retransmits what may be lost, sends heartbeats and checks whether this node is
    /// behind.
    fn on_beat(&mut self, now: Now, effects: &mut Effects) {
        self.sealing.beat();
        if self.catch_up.is_sealing_stuck(self.sealing.sealed()) {
            self.share_again(effects);
        }
        self.relay_again(now, effects);
        self.batches_again(now, effects);
        self.offer_again(effects);
        self.beat(now, effects);
    }

    /// Runs after every event: tells the engine whether work is pending, proposes if it is time, and releases
    /// messages whose records are durable.
    pub(crate) fn settle(&mut self, now: Now, effects: &mut Effects) {
        self.pass_screening_if_caught_up(now, effects);
        self.look_for_leader(now, effects);
        let pending = self.has_work(now);
        if self.engine.as_mut().is_some_and(|engine| engine.pending_changed(pending)) {
            self.tell(now, Input::Pending(pending), effects);
        }
        self.answer_turn(now, effects);
        self.wake_when_due(now, effects);
        if let Some(engine) = &mut self.engine {
            effects.send.extend(engine.released());
        }
    }

    /// Responds to a request. Every request gets exactly one response, in the step that receives it.
    fn reply(&mut self, now: Now, source: Source, message: &VerifiedMessage, effects: &mut Effects) {
        let Source::Request(node, ticket) = source else { return };
        let answer = match &message.content {
            Content::Plain(message) => match &**message {
                Message::Heartbeat(_) => Message::Heartbeat(self.heartbeat(now)),
                Message::BlocksRequest { from } => Message::Blocks(self.sealed_blocks(now, node, *from)),
                Message::BatchesRequest(digests) if self.validators.contains(&node) => Message::Batches(
                    self.batches_asked_for(now, node, digests).into_iter().map(BatchContents).collect(),
                ),
                _ => Message::Accepted,
            },
            Content::Engine(..) | Content::Transactions(_) | Content::Batch(_) => Message::Accepted,
        };
        effects.replies.push((ticket, answer));
    }
}

/// Builds a broadcast to all other validators.
pub(crate) fn outgoing(class: Class, message: &Message) -> Outgoing {
    Outgoing { to: Recipient::Validators, class, bytes: message.bytes() }
}

impl<E: Engine + Send, S: Store + Send> Group for Replica<E, S> {
    fn step(&mut self, now: Now, event: Event) -> Effects {
        let mut effects = Effects::default();
        match event {
            // A response verified against another group's committee proves nothing here, so the request
            // failed.
            Event::Message(source, message) if message.group() != self.group => {
                self.on_unanswered(now, &source.node(), &mut effects);
            }
            Event::Message(source, message) => {
                self.reply(now, source, &message, &mut effects);
                self.on_message(now, source, message, &mut effects);
            }
            Event::Submit(ticket, transactions) => {
                let list = transactions.into_iter().map(|known| (Origin::Local, known)).collect();
                self.on_submit(now, ticket, list, &mut effects);
            }
            Event::SubmitFrom(ticket, list) => self.on_submit(now, ticket, list, &mut effects),
            Event::Timer(timer) => self.on_timer(now, timer, &mut effects),
            Event::Durable(seq) => {
                self.release_shares(&mut effects);
                self.tell(now, Input::Durable(seq), &mut effects);
            }
            Event::BatchesDurable(number) => self.on_batches_durable(now, number, &mut effects),
            Event::Written(seq) => self.on_written(now, seq, &mut effects),
            Event::LedgerDurable(seq) => self.on_ledger_durable(now, seq, &mut effects),
            Event::PeerUp(node) => self.on_peer_up(now, node, &mut effects),
            Event::PeerDown(node) => {
                self.catch_up.peer_down(&node);
                self.on_unanswered(now, &node, &mut effects);
            }
            Event::RequestFailed(node) => self.on_unanswered(now, &node, &mut effects),
            Event::Envelope(envelope) => self.on_envelope(envelope),
            Event::Stretch(times) => self.stretch = times.max(1),
            Event::PauseVoting(paused) => self.is_voting_paused = paused,
            Event::Leaving => {
                self.hand_on(now, &mut effects);
                self.tell(now, Input::Leaving, &mut effects);
            }
        }
        self.settle(now, &mut effects);
        if self.is_voting_paused {
            // To peers this looks like message loss, which is safe under every engine.
            effects.send.retain(|outgoing| outgoing.class != Class::Consensus);
        }
        effects
    }

    fn status(&self, now: Now) -> GroupStatus {
        let connected_validators = self.connected_validators(now);
        let reaches_quorum = connected_validators.len() >= self.committee.quorum();
        GroupStatus {
            group: self.group,
            engine: E::KIND,
            tip: self.ledger.tip().clone(),
            outcome: self.ledger.tip_outcome().clone(),
            sealed: self.sealing.sealed(),
            consensus: self.engine.as_ref().map(|hosted| hosted.engine().status()),
            mempool_count: self.mempool.len(),
            mempool_bytes: self.mempool.bytes(),
            connected_validators,
            quorum: self.committee.quorum(),
            has_quorum: reaches_quorum || self.is_told_of_quorum(now),
            sealed_elsewhere: self.sealed_elsewhere(),
            contradicted: self.catch_up.is_contradicted(),
            waits_for_disk: self.is_overwhelmed(),
            has_work: self.has_work(now),
            next_timeout: self.engine.as_ref().and_then(|hosted| hosted.next_timeout(now.tick)),
            clocks_ahead_ms: self.clocks_ahead_ms(now),
        }
    }

    fn proofs(&self) -> ProofWindow {
        self.ledger.proofs()
    }

    fn is_pending(&self, id: &TxId) -> bool {
        self.mempool.contains(id) || self.ledger.remembers(id)
    }

    fn holds_back(&self) -> bool {
        self.engine.as_ref().is_some_and(Hosted::holds_back)
    }
}
