//! Multi-Paxos: a leader wins a ballot once, in phase one, and then needs only phase two for each block.
//!
//! It tolerates crashes of fewer than half of the members, and **no Byzantine faults**. Every member is a proposer, an
//! acceptor and a learner. [`rules`] names the sources.
//!
//! # Phase one
//!
//! ```text
//! candidate   Probe      changes no state; a member that hears a leader ignores it
//! acceptor    Support
//! candidate   Prepare    a new ballot, for all heights above the candidate's last chosen block
//! acceptor    Promise    the blocks accepted at those heights with their ballots, in pages
//! ```
//!
//! With the promises of a majority, the candidate recovers each height in turn by [`rules::select`], and proposes those
//! blocks again under its own ballot. Phase two is [`crate::replication`].
//!
//! # Differences from the papers and from Raft
//!
//! - A value is a block that names its parent, so a chain has no holes to fill with no-ops. Recovery stops at the first
//!   height at which no reported block extends the chain.
//! - An acceptor drops blocks once they are *sealed*, meaning that a quorum has signed their execution result. It
//!   refuses a candidate that lacks the dropped blocks, and that candidate then has its host fetch them.
//! - Unlike in Raft, a member with an outdated log can lead, because it learns the missing blocks in phase one.
//!   Recovered blocks are chosen directly under the new ballot, so the leader need not first add a block of its own.
//!
//! # Files
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | [`Paxos`] and its step function |
//! | [`message`] | messages and their stateless verification |
//! | `election.rs`, `scout.rs` | phase one; the candidate's collection of promises |
//! | `pacemaker.rs` | election and heartbeat timers |
//! | `faults.rs` | mutants of the rules, which the tests must catch |

mod election;
mod faults;
pub mod message;
mod pacemaker;
pub mod rules;
mod scout;

pub use faults::PlantedFault;
pub use message::{Message, Promise};
pub use pacemaker::Timer;
pub use rules::Ballot;

use crate::engine::{
    CommitNews, Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, Verified,
    WriteAheadRules,
};
use crate::marks::Mark;
use crate::planted::Planted;
use crate::replication::{self, Heard, Promised, Replication};
use pacemaker::Pacemaker;
use scout::Scout;
use std::collections::BTreeSet;
use std::sync::Arc;
use witan_types::{Block, Committee, EngineKind, FaultModel, ValidatorIndex};

/// A record of the consensus log.
pub type Record = replication::Record<Ballot>;

#[derive(Clone, Debug)]
enum Role {
    /// Follows the leader of the promised ballot. Holds `None` until that leader is heard from.
    Following(Option<ValidatorIndex>),
    /// Collects `Support` replies to a probe.
    Probing(BTreeSet<ValidatorIndex>),
    /// Runs phase one under the promised ballot.
    Preparing(Scout),
    Leading,
}

/// One validator's Paxos instance in one epoch.
#[derive(Clone, Debug)]
pub struct Paxos {
    log: Replication<Paxos, Ballot>,
    role: Role,
    /// The highest ballot that another member has reported.
    highest: Ballot,
    pacemaker: Pacemaker,
    now: Tick,
    planted: Planted<PlantedFault>,
}

impl Engine for Paxos {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    const KIND: EngineKind = EngineKind::Paxos;
    const VERSION: u16 = 1;
    const FAULTS: FaultModel = FaultModel::Crash;

    fn open(setup: Setup, records: Vec<(Seq, Record)>) -> (Paxos, Outputs<Paxos>) {
        Paxos::start(Replication::open(setup, records, Planted::none()), Planted::none())
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        committee.key(from).ok_or(Rejected::NotAMember(from))?;
        message.verify(instance, from)?;
        Ok(Verified::new(from, message))
    }

    fn recorded_block(record: &Record) -> Option<&Arc<Block>> {
        if let Record::Accepted(_, block) = record { Some(block) } else { None }
    }

    fn blocks(message: &Message) -> Vec<&Arc<Block>> {
        message.blocks()
    }

    fn commit_news(message: &Message) -> CommitNews {
        if let Message::Replication(message) = message { message.commit_news() } else { CommitNews::Absent }
    }

    fn step(&mut self, now: Tick, input: Input<Paxos>) -> Outputs<Paxos> {
        self.now = now;
        match input {
            Input::Message(verified) => self.on_message(verified.from(), verified.into_message()),
            Input::Timeout(timer) => self.on_timer(timer),
            Input::Payload(turn, draft) => self.log.on_payload(&turn, draft),
            Input::Validated(id, verdict) => self.log.on_validated(id, verdict),
            Input::Durable(seq) => self.log.acceptor.on_durable(seq),
            Input::Stable(sealed) => {
                if !self.log.on_stable(&sealed.header) && matches!(self.role, Role::Leading) {
                    self.step_down();
                }
            }
            Input::Pending(pending) => self.log.pending = pending,
            // Probe the peer that is ahead. If that peer leads, it answers with a heartbeat, which starts catch-up.
            Input::Ahead(member) => self.log.send(member, Message::Probe(self.log.acceptor.chosen())),
            Input::Leaving => self.hand_over(),
            Input::Disconnected(member) if matches!(self.role, Role::Following(Some(it)) if it == member) => {
                self.pacemaker.on_no_leader();
            }
            Input::Disconnected(_) | Input::View(_) | Input::Collectors(_) | Input::Signed(..) => {}
        }
        self.settle()
    }

    fn mark(&self) -> Option<Mark> {
        Some(self.log.acceptor.last().height)
    }

    fn status(&self) -> EngineStatus {
        let leader = match self.role {
            Role::Following(leader) => leader,
            Role::Leading => Some(self.log.setup.me),
            Role::Probing(_) | Role::Preparing(_) => None,
        };
        EngineStatus {
            view: self.log.acceptor.promised().round,
            leader,
            consecutive_timeouts: self.pacemaker.failures,
            timer_running: self.view_timer().is_some(),
            ..self.log.status()
        }
    }

    fn view_timer(&self) -> Option<Timer> {
        self.pacemaker.election.running().map(Timer::Election)
    }
}

impl WriteAheadRules for Paxos {
    type Durable = Promised<Ballot>;

    fn apply(promised: &mut Promised<Ballot>, record: Record) {
        promised.apply(&record);
    }

    fn is_durable(promised: &Promised<Ballot>, message: &Message) -> bool {
        match message {
            Message::Replication(message) => promised.allows(message),
            Message::Prepare(ballot, _) | Message::Promise(Promise { ballot, .. }) => *ballot <= promised.0,
            Message::Probe(_) | Message::Support(_) | Message::HandOver(_) => true,
        }
    }
}

impl Paxos {
    /// Like [`Engine::open`], but enables a deliberate bug for mutation tests.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: PlantedFault,
    ) -> (Paxos, Outputs<Paxos>) {
        let inner =
            if let PlantedFault::Replication(inner) = fault { Planted::one(inner) } else { Planted::none() };
        Paxos::start(Replication::open(setup, records, inner), Planted::one(fault))
    }

    fn start(log: Replication<Paxos, Ballot>, planted: Planted<PlantedFault>) -> (Paxos, Outputs<Paxos>) {
        let mut pacemaker = Pacemaker::default();
        // One member starts the epoch's first ballot without waiting for a full election timeout.
        let is_first =
            u64::from(log.setup.me.0) == log.setup.base.height % log.setup.committee.size().max(1) as u64;
        if is_first && log.acceptor.promised() == Ballot::default() {
            pacemaker.on_no_leader();
        }
        let (role, highest, now) = (Role::Following(None), Ballot::default(), Tick::default());
        let mut engine = Paxos { log, role, highest, pacemaker, now, planted };
        let outputs = engine.settle();
        (engine, outputs)
    }

    fn settle(&mut self) -> Outputs<Paxos> {
        self.log.settle(true);
        self.run_timers();
        self.log.outputs()
    }

    fn on_message(&mut self, from: ValidatorIndex, message: Message) {
        match message {
            Message::Replication(message) => match self.log.on_message(from, message) {
                Heard::Leader { .. } => {
                    self.role = Role::Following(Some(from));
                    self.pacemaker.on_leader_heard(self.now);
                }
                Heard::Follower { .. } => self.pacemaker.on_answer(from),
                Heard::Preempted(ballot) => {
                    self.highest = self.highest.max(ballot);
                    if matches!(self.role, Role::Leading | Role::Preparing(_)) {
                        self.step_down();
                    }
                }
                Heard::Outdated => self.step_down(),
                Heard::Nothing => {}
            },
            Message::Probe(chosen) => self.on_probe(from, chosen),
            Message::Support(highest) => self.on_support(from, highest),
            Message::Prepare(ballot, above) => self.on_prepare(from, ballot, above),
            Message::Promise(promise) => self.on_promise(from, promise),
            Message::HandOver(ballot) => self.on_hand_over(ballot),
        }
    }

    fn step_down(&mut self) {
        self.log.step_down();
        self.role = Role::Following(None);
        self.pacemaker.restart_wait();
    }
}
