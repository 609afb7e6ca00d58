//! Replication under ballots: the normal case that Paxos and primary-backup share.
//!
//! It is phase two of Paxos over a chain of blocks. The engines differ in how a member comes to lead a ballot, and in
//! the quorum: a majority under Paxos, and every member of the view under primary-backup. Lamport, Malkhi and Zhou show
//! this kinship in "Vertical Paxos and Primary-Backup Replication" (PODC 2009).
//!
//! ```text
//! leader     Accept     blocks under its ballot; the leader writes its own copy in parallel
//! acceptor   Accepted   sent once the blocks are durable
//! leader     Chosen     the new chosen height, once a quorum has accepted it
//! ```
//!
//! The leader keeps up to [`IN_FLIGHT`] blocks in flight. A block's ballot is stored outside the header, whose tag is
//! always 0, so a later ballot can propose the block again without changing its id. A block's record is kept until the
//! block is *stable*: durable in the local ledger, with a quorum's signatures on its execution result.
//!
//! An acceptor holds one chain, and accepts in height order. Accepting a block therefore accepts its ancestors under
//! the same ballot. Accepting a different block at an occupied height drops the old block and its descendants. None
//! of them can have been chosen under a lower ballot.
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | the inputs that both engines pass on, and decisions |
//! | [`message`] | messages, records and their stateless checks |
//! | `acceptor.rs` | the durable state: the promise and the accepted chain |
//! | `inbox.rs` | received blocks that wait for validation |
//! | `leader.rs` | the progress of each follower, and retransmission |
//! | `faults.rs` | mutants, which the tests must catch |

mod acceptor;
mod faults;
mod inbox;
mod leader;
pub mod message;
pub mod rules;

pub use faults::PlantedFault;
pub use message::{Accept, Message, Point, Promised, Record};

use crate::engine::{Draft, Engine, EngineStatus, Outputs, Seq, Setup, To, Turn, Verdict};
use crate::planted::Planted;
use acceptor::Acceptor;
use inbox::Inbox;
use leader::Leader;
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::{BlockId, Header, Height, ValidatorIndex};

/// The maximum number of blocks that a leader may have proposed but not yet seen chosen.
pub const IN_FLIGHT: Height = 4;

/// The result of handling a message, for the engine's leader election or failure detection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Heard<B> {
    /// The sender is the leader of the ballot that this member has promised. `lacks_chosen` is true if the sender
    /// reports a chosen height beyond the end of this member's log.
    Leader {
        lacks_chosen: bool,
    },
    /// A follower replied. `keeps_up` is true if it has advanced or holds the leader's whole log.
    Follower {
        keeps_up: bool,
    },
    /// A member has promised this higher ballot.
    Preempted(B),
    /// A follower knows a chosen block that this leader lacks.
    Outdated,
    Nothing,
}

/// One member's replicated log. `B` is the ballot of engine `E`.
#[derive(Clone, Debug)]
pub(crate) struct Replication<E: Engine, B> {
    pub(crate) setup: Setup,
    pub(crate) acceptor: Acceptor<B>,
    pub(crate) out: Outputs<E>,
    /// Whether the host has pending work that needs a new block.
    pub(crate) pending: bool,
    inbox: Inbox,
    leader: Option<Leader>,
    /// The sender and ballot of the last `Accept` that was not refused.
    following: Option<(ValidatorIndex, B)>,
    is_answer_due: bool,
    /// The height of the last decided block that the host already has. Only later blocks are output as decided.
    emitted: Height,
    wanted: Option<Turn>,
    planted: Planted<PlantedFault>,
}

impl<E, B> Replication<E, B>
where
    E: Engine<Record = Record<B>, Message: From<Message<B>>>,
    B: Copy + Ord + Default + Debug,
{
    pub(crate) fn open(setup: Setup, records: Vec<(Seq, Record<B>)>, planted: Planted<PlantedFault>) -> Self {
        Replication {
            acceptor: Acceptor::open(&setup.stable, records, planted),
            out: Outputs::default(),
            pending: false,
            inbox: Inbox::default(),
            leader: None,
            following: None,
            is_answer_due: false,
            emitted: setup.durable,
            wanted: None,
            planted,
            setup,
        }
    }

    pub(crate) fn send(&mut self, to: ValidatorIndex, message: impl Into<E::Message>) {
        self.out.send.push((To::One(to), message.into()));
    }

    /// If `ballot` is higher than the promised ballot, promises it and stops leading.
    pub(crate) fn promise(&mut self, ballot: B) {
        if self.acceptor.promise(ballot) {
            self.inbox = Inbox::default();
            self.step_down();
        }
    }

    /// Starts leading under the ballot that this member has promised. Every block in the log that is not known to be
    /// chosen is proposed again under that ballot.
    pub(crate) fn lead(&mut self, followers: impl Iterator<Item = ValidatorIndex>, quorum: usize) {
        self.acceptor.accept_up_to(self.acceptor.last().height);
        let quorum = quorum.saturating_sub(self.planted.is(PlantedFault::SmallQuorum).into()).max(1);
        self.leader = Some(Leader::new(followers, quorum, self.acceptor.chosen()));
        self.heartbeat();
    }

    pub(crate) fn step_down(&mut self) {
        self.leader = None;
        self.wanted = None;
    }

    pub(crate) fn leader(&self) -> Option<&Leader> {
        self.leader.as_ref()
    }

    /// Sends each follower an empty `Accept`. A follower that has missed earlier blocks replies with `Missing`.
    pub(crate) fn heartbeat(&mut self) {
        let followers: Vec<ValidatorIndex> = self.leader.iter().flat_map(Leader::followers).collect();
        followers.into_iter().for_each(|follower| self.heartbeat_to(follower));
    }

    /// Queues a heartbeat, which is sent only once this leader's earlier writes are durable. A leader with a stalled
    /// disk therefore falls silent and can be replaced.
    pub(crate) fn heartbeat_to(&mut self, follower: ValidatorIndex) {
        let heartbeat = self.leader.as_mut().and_then(|leader| leader.heartbeat(follower, &self.acceptor));
        heartbeat.into_iter().for_each(|message| self.send(follower, message));
    }

    pub(crate) fn on_message(&mut self, from: ValidatorIndex, message: Message<B>) -> Heard<B> {
        let promised = self.acceptor.promised();
        let is_current = |ballot| ballot == promised || self.planted.is(PlantedFault::OldAnswerCounts);
        match message {
            Message::Accept(accept) => self.on_accept(from, accept),
            Message::Chosen(ballot, height) if ballot == promised => {
                self.inbox.raise_chosen(height);
                Heard::Leader { lacks_chosen: false }
            }
            Message::Accepted(ballot, point) if is_current(ballot) => self.on_answer(from, point, false),
            Message::Missing(ballot, point) if is_current(ballot) => self.on_answer(from, point, true),
            Message::Preempted(ballot) if ballot > promised => Heard::Preempted(ballot),
            Message::Gone(height) if height > self.acceptor.chosen() => {
                self.out.behind = self.out.behind.max(Some(height));
                Heard::Nothing
            }
            _ => Heard::Nothing,
        }
    }

    fn on_accept(&mut self, from: ValidatorIndex, accept: Accept<B>) -> Heard<B> {
        let (Accept { ballot, parent, blocks, chosen }, promised) = (accept, self.acceptor.promised());
        if !rules::may_accept(promised, ballot) && !self.planted.is(PlantedFault::AcceptsBelowPromise) {
            self.send(from, Message::Preempted(promised));
            return Heard::Nothing;
        }
        self.promise(ballot);
        if self.leader.is_some() {
            return Heard::Nothing;
        }
        let lacks_chosen = chosen > self.acceptor.last().height;
        if parent.height <= chosen {
            self.acceptor.learn(parent);
        }
        self.inbox.raise_chosen(chosen);
        let is_heartbeat = blocks.is_empty();
        if self.inbox.extend(self.acceptor.agreed(), blocks) < parent.height {
            self.send(from, Message::Missing(ballot, self.acceptor.agreed()));
        } else if is_heartbeat || self.inbox.is_empty() {
            // This message left no blocks waiting for validation, so reply in this step. When blocks do wait, the reply
            // is sent once they are accepted.
            self.is_answer_due = true;
        }
        self.following = Some((from, ballot));
        Heard::Leader { lacks_chosen }
    }

    fn on_answer(&mut self, from: ValidatorIndex, point: Point, has_gap: bool) -> Heard<B> {
        let Some(leader) = &mut self.leader else { return Heard::Nothing };
        let root = self.acceptor.root();
        if point.height >= root && !self.acceptor.holds(point) {
            return Heard::Outdated;
        }
        let has_advanced = point.height >= root && leader.on_accepted(from, point.height);
        if has_gap && leader.rewind(from, point.height, root) && point.height < root {
            self.send(from, Message::Gone(root));
        }
        Heard::Follower { keeps_up: has_advanced || point == self.acceptor.last() }
    }

    pub(crate) fn on_payload(&mut self, turn: &Turn, draft: Draft) {
        if self.wanted.take_if(|wanted| wanted.is_place_of(turn)).is_some() {
            self.acceptor.accept(turn.block(&self.setup.instance, self.setup.me, draft));
        }
    }

    pub(crate) fn on_validated(&mut self, id: BlockId, verdict: Verdict) {
        self.inbox.on_verdict(id, verdict);
    }

    /// Handles a block that has become stable: durable in the ledger, with a quorum-signed execution result. Returns
    /// whether the log contained the block. If it did not, the group chose the block without this member, so this
    /// member stops leading.
    pub(crate) fn on_stable(&mut self, header: &Header) -> bool {
        let is_held = self.acceptor.on_stable(header);
        if !is_held {
            self.step_down();
        }
        self.emitted = self.emitted.max(header.height);
        self.out.truncate = Some(self.acceptor.oldest_record());
        is_held
    }

    /// Whether the host has pending work, or any block is not yet chosen.
    pub(crate) fn has_work(&self) -> bool {
        self.pending || !self.inbox.is_empty() || self.acceptor.last().height > self.acceptor.chosen()
    }

    /// An engine status with only the heights filled in. The caller sets the fields about leadership and timers.
    pub(crate) fn status(&self) -> EngineStatus {
        EngineStatus {
            view: 0,
            leader: None,
            decided: self.acceptor.chosen(),
            certified: self.acceptor.last().height,
            consecutive_timeouts: 0,
            timed_out: Vec::new(),
            timer_running: false,
        }
    }

    /// Ends a step: accepts, replicates and decides as far as possible, and asks for a payload if `may_propose`.
    pub(crate) fn settle(&mut self, may_propose: bool) {
        self.accept_waiting();
        self.replicate();
        let chosen = self.acceptor.chosen();
        let decided = self.acceptor.chain().from(self.emitted.saturating_add(1));
        let decided = decided.take_while(|entry| entry.block.header.height <= chosen);
        self.out.decided.extend(decided.map(|entry| Arc::clone(&entry.block)));
        self.emitted = self.emitted.max(chosen);
        let has_room = self.acceptor.last().height.saturating_sub(chosen) < IN_FLIGHT;
        let is_due = may_propose && has_room && self.leader.is_some();
        let turn = is_due.then(|| self.acceptor.chain().turn(chosen, 0, false)).flatten();
        let shape = |turn: &Turn| (turn.parent, turn.ancestors.len());
        if turn.as_ref().is_some_and(|turn| Some(shape(turn)) != self.wanted.as_ref().map(shape)) {
            self.out.want.clone_from(&turn);
        }
        self.wanted = turn;
    }

    /// Takes the outputs of a step.
    pub(crate) fn outputs(&mut self) -> Outputs<E> {
        Outputs { persist: self.acceptor.take_records(), ..std::mem::take(&mut self.out) }
    }

    /// Accepts the received blocks that have passed validation or are already chosen, and acknowledges them to the
    /// leader.
    fn accept_waiting(&mut self) {
        let (ready, unchecked) = self.inbox.take(self.acceptor.agreed(), |point| self.acceptor.holds(point));
        self.out.validate.extend(unchecked);
        let is_answer_due = std::mem::take(&mut self.is_answer_due) || !ready.is_empty();
        self.acceptor.accept_all(ready);
        self.acceptor.choose(self.inbox.chosen().min(self.acceptor.accepted()));
        if let Some((leader, ballot)) = self.following.filter(|_| is_answer_due) {
            self.send(leader, Message::Accepted(ballot, self.acceptor.agreed()));
        }
    }

    fn replicate(&mut self) {
        let Some(leader) = &mut self.leader else { return };
        self.acceptor.choose(leader.chosen(self.acceptor.durably_accepted()));
        // The leader may send blocks before they are on its own disk, but only once its ballot is durable. Otherwise it
        // could restart and propose different blocks under the same ballot.
        let queue =
            if self.acceptor.is_promise_durable() { &mut self.out.at_once } else { &mut self.out.send };
        queue.extend(
            leader
                .next_messages(&self.acceptor)
                .into_iter()
                .map(|(to, message)| (To::One(to), message.into())),
        );
    }
}
