//! The replica: engine, ledger, mempool, sealing and catching up, behind one step function.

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

/// How a group stands on this node.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// Which group.
    pub group: GroupId,
    /// Its engine.
    pub engine: EngineKind,
    /// The newest executed block.
    pub tip: Header,
    /// What came out of it.
    pub outcome: Outcome,
    /// The newest sealed height.
    pub sealed: Height,
    /// The engine, if this node votes.
    pub consensus: Option<EngineStatus>,
    /// Transactions waiting.
    pub mempool_count: usize,
    /// Their bytes.
    pub mempool_bytes: usize,
    /// Validators that can be reached and vote, this one included.
    pub connected_validators: Vec<ValidatorIndex>,
    /// Validators that make a quorum.
    pub quorum: usize,
    /// Whether the group can make blocks: a quorum is reached from here, or by a validator that says so to a node without a vote.
    pub has_quorum: bool,
    /// The newest sealed height that an honest validator can be taken to have, by what validators say.
    pub sealed_elsewhere: Height,
    /// Whether a quorum sealed another chain than this node's, which a quorum had sealed too: members forgot their votes, or lie.
    pub contradicted: bool,
    /// Whether this node takes no part in consensus until its disk has caught up.
    pub waits_for_disk: bool,
    /// Whether work waits for a block.
    pub has_work: bool,
    /// How long until the current view is given up, if this node votes and its timer runs.
    pub next_timeout: Option<Duration>,
    /// How many milliseconds the clocks of other validators are ahead of this node's, as far as they said lately.
    pub clocks_ahead_ms: Vec<(ValidatorIndex, i64)>,
}

/// A replica of some engine, as the host sees it.
pub trait Group: Send + Debug {
    /// Takes one event.
    fn step(&mut self, now: Now, event: Event) -> Effects;
    /// How it stands.
    fn status(&self, now: Now) -> GroupStatus;
    /// The trees of the newest blocks, for making proofs elsewhere.
    fn proofs(&self) -> ProofWindow;
    /// Whether the transaction waits in the mempool or for other groups, or was executed and has not expired: whoever finds
    /// no receipt of it on disk learns so that one is on its way there.
    fn is_pending(&self, id: &TxId) -> bool;
    /// Whether something it said still waits for the records it rests on.
    fn holds_back(&self) -> bool;
}

/// One group on one node.
#[derive(Debug)]
pub struct Replica<E: Engine, S: Store> {
    pub(crate) group: GroupId,
    pub(crate) committee: Committee,
    pub(crate) validators: Vec<NodeId>,
    /// Validators of the network that are no members of the group, and as a rule have no replica of it.
    pub(crate) outsiders: Vec<NodeId>,
    pub(crate) identity: Identity,
    pub(crate) engine: Option<Hosted<E>>,
    /// What it starts from once the ledger is complete, if it waits for that.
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
    /// The last height that was offered again, by the group it was offered to.
    pub(crate) offered_again: BTreeMap<GroupId, Height>,
    /// To which nodes what this group says goes over the network, by the group it is for.
    pub(crate) abroad: BTreeMap<GroupId, Route>,
    pub(crate) intake: Intake,
    pub(crate) batches: Batches,
    pub(crate) dissemination: Dissemination,
    pub(crate) delivery: Delivery,
    pub(crate) catch_up: CatchUp,
    /// How many times as long as usual blocks and batches wait for more to carry.
    pub(crate) stretch: u32,
    /// The owner wants it to say nothing in consensus.
    pub(crate) is_voting_paused: bool,
    /// The block time for which the host was asked to wake this replica; Unix milliseconds.
    pub(crate) due_timer: Option<u64>,
    /// The newest ledger write handed out.
    pub(crate) written: WriteSeq,
    /// The writes not known to be in the store yet.
    pub(crate) unwritten: VecDeque<(WriteSeq, Unwritten)>,
    /// Of the blocks in them.
    pub(crate) unwritten_bytes: usize,
    /// Sealed headers that are written and may not be durable yet.
    pub(crate) undurable: VecDeque<(WriteSeq, Box<SealedHeader>)>,
    pub(crate) planted: Planted,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether this node takes part in consensus.
    pub(crate) fn votes(&self) -> bool {
        // Every member of a new network is screened until a quorum is up, and counts toward that quorum.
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
            // Answered, if at all, by the reply that every request gets.
            Message::BlocksRequest { .. }
            | Message::BatchesRequest(_)
            | Message::Accepted
            | Message::Engine(_)
            | Message::Batch(_)
            | Message::Transactions(_) => {}
        }
    }

    /// A node that was asked for something won't answer.
    fn on_unanswered(&mut self, now: Now, node: &NodeId, effects: &mut Effects) {
        self.catch_up.questions.unanswered(now.tick, node);
        self.on_batches_unanswered(now, node, effects);
    }

    fn on_timer(&mut self, now: Now, timer: Timer, effects: &mut Effects) {
        match timer {
            // A view that it does not hear of is not its to give up.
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

    /// Once a second: tell how we stand, send again what may have been lost, notice that we are behind.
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

    /// What may follow from any event: the engine hears whether work waits, the leader's turn may be answered, and
    /// what waited for records is released.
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

    /// Every request gets exactly one answer, in the step that takes it.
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

/// A message for every other validator.
pub(crate) fn outgoing(class: Class, message: &Message) -> Outgoing {
    Outgoing { to: Recipient::Validators, class, bytes: message.bytes() }
}

impl<E: Engine + Send, S: Store + Send> Group for Replica<E, S> {
    fn step(&mut self, now: Now, event: Event) -> Effects {
        let mut effects = Effects::default();
        match event {
            // An answer that was judged by the rules of another group proves nothing here.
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
            // To others that is a node whose messages are lost: safe under every engine.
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
