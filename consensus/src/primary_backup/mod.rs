//! Primary-backup replication: a block is decided once every member of the current view has it on disk.
//!
//! `f + 1` members survive `f` crashes, and **no Byzantine fault**. The group needs no surviving majority, because the
//! root group, which does rely on a majority, decides who has failed. [`rules`] names the sources.
//!
//! # Views
//!
//! The normal case is [`crate::replication`], with the whole [`View`] as its quorum. The primary reports unresponsive
//! backups in a [`Suspicion`], and a backup reports an unresponsive primary. On the first report in a view, the root
//! group creates a new view without the suspects and with the reporter as primary. The host passes that view to the
//! engine once a quorum of the root group has signed the execution result that contains the view.
//!
//! The new primary promises a ballot of the new view, and proposes its log again. From then on it refuses the old
//! primary. That stops the old primary from deciding blocks and serving strict reads, because both need every member of
//! the old view.
//!
//! Views only shrink. The root group adds members by a new epoch.
//!
//! # Lost data
//!
//! The host starts no engine on a log that it knows to be incomplete. As a second defence, a member that learns of a
//! decided block which its log lacks *resigns*: it falls silent and reports nobody, so the others remove it.
//!
//! # Files
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | [`PrimaryBackup`], its messages and its step function |
//! | `detector.rs` | failure detection |
//! | `faults.rs` | mutants of the rules, which the tests must catch |

mod detector;
mod faults;
pub mod rules;

pub use faults::PlantedFault;
pub use rules::Ballot;

use crate::engine::{
    CommitNews, Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Suspicion, Tick,
    Verified, WriteAheadRules,
};
use crate::marks::Mark;
use crate::pacing::Countdown;
use crate::planted::Planted;
use crate::replication::message::MAX_MESSAGE_BYTES;
use crate::replication::{self, Heard, Promised, Replication};
use borsh::{BorshDeserialize, BorshSerialize};
use detector::{BEATS, Detector};
use std::sync::Arc;
use witan_types::{Block, Committee, EngineKind, FaultModel, ValidatorIndex, View, Wire};

/// A record of the consensus log.
pub type Record = replication::Record<Ballot>;

/// A message between members.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Message {
    /// A message of the protocol that replicates blocks within a view.
    Replication(replication::Message<Ballot>),
    /// A backup asks the primary for a heartbeat.
    Ping,
}

impl Wire for Message {
    const MAX_BYTES: usize = MAX_MESSAGE_BYTES;
}

impl From<replication::Message<Ballot>> for Message {
    fn from(message: replication::Message<Ballot>) -> Message {
        Message::Replication(message)
    }
}

/// The heartbeat timer. Its serial number lets the engine recognize and ignore stale timeouts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Timer(pub u64);

impl Wire for Timer {
    const MAX_BYTES: usize = 8;
}

/// One validator's primary-backup instance in one epoch.
#[derive(Clone, Debug)]
pub struct PrimaryBackup {
    log: Replication<PrimaryBackup, Ballot>,
    /// The latest view that the host has passed in. The promised ballot may belong to a later view.
    view: View,
    detector: Detector,
    beat: Countdown,
    /// The sequence number that the write-ahead log had reached when the heartbeat timer last fired.
    recorded_at_beat: Seq,
    has_resigned: bool,
    planted: Planted<PlantedFault>,
}

impl Engine for PrimaryBackup {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    const KIND: EngineKind = EngineKind::PrimaryBackup;
    const VERSION: u16 = 1;
    const FAULTS: FaultModel = FaultModel::Failover;

    fn open(setup: Setup, records: Vec<(Seq, Record)>) -> (PrimaryBackup, Outputs<PrimaryBackup>) {
        PrimaryBackup::start(Replication::open(setup, records, Planted::none()), Planted::none())
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        committee.key(from).ok_or(Rejected::NotAMember(from))?;
        if let Message::Replication(message) = &message {
            message.verify(instance)?;
        }
        Ok(Verified::new(from, message))
    }

    fn recorded_block(record: &Record) -> Option<&Arc<Block>> {
        if let Record::Accepted(_, block) = record { Some(block) } else { None }
    }

    fn blocks(message: &Message) -> Vec<&Arc<Block>> {
        if let Message::Replication(message) = message { message.blocks() } else { Vec::new() }
    }

    fn commit_news(message: &Message) -> CommitNews {
        if let Message::Replication(message) = message { message.commit_news() } else { CommitNews::Absent }
    }

    fn step(&mut self, _: Tick, input: Input<PrimaryBackup>) -> Outputs<PrimaryBackup> {
        match input {
            Input::Durable(seq) => self.log.acceptor.on_durable(seq),
            Input::Stable(sealed) => {
                if !self.log.on_stable(&sealed.header) {
                    self.resign();
                }
            }
            _ if self.has_resigned => {}
            Input::Message(verified) => self.on_message(verified.from(), verified.into_message()),
            Input::Timeout(Timer(number)) if self.beat.fires(number) => self.on_beat(),
            Input::Payload(turn, draft) => self.log.on_payload(&turn, draft),
            Input::Validated(id, verdict) => self.log.on_validated(id, verdict),
            Input::Pending(pending) => self.log.pending = pending,
            Input::Ahead(_) => self.ping(),
            Input::Disconnected(member) => self.detector.on_disconnected(member),
            Input::View(view) if view.number > self.view.number => self.enter(view),
            Input::Timeout(_)
            | Input::View(_)
            | Input::Leaving
            | Input::Collectors(_)
            | Input::Signed(..) => {}
        }
        self.settle()
    }

    fn mark(&self) -> Option<Mark> {
        (!self.has_resigned).then(|| self.log.acceptor.last().height)
    }

    fn status(&self) -> EngineStatus {
        EngineStatus {
            view: self.view.number,
            leader: self.is_current().then_some(self.view.primary),
            timer_running: self.beat.running().is_some(),
            ..self.log.status()
        }
    }

    /// Always `None`, because no local timeout ends a view. Only the view service (the root group) can end one.
    fn view_timer(&self) -> Option<Timer> {
        None
    }

    fn suspicion(&self) -> Option<Suspicion> {
        let suspects = self.detector.suspects();
        (self.is_current() && !suspects.is_empty()).then(|| Suspicion {
            view: self.view.number,
            suspects,
            has_block: self.has_block(),
        })
    }
}

impl WriteAheadRules for PrimaryBackup {
    type Durable = Promised<Ballot>;

    fn apply(promised: &mut Promised<Ballot>, record: Record) {
        promised.apply(&record);
    }

    fn is_durable(promised: &Promised<Ballot>, message: &Message) -> bool {
        if let Message::Replication(message) = message { promised.allows(message) } else { true }
    }
}

impl PrimaryBackup {
    /// Like [`Engine::open`], with a mutant that the tests must catch.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: PlantedFault,
    ) -> (PrimaryBackup, Outputs<PrimaryBackup>) {
        let inner =
            if let PlantedFault::Replication(inner) = fault { Planted::one(inner) } else { Planted::none() };
        PrimaryBackup::start(Replication::open(setup, records, inner), Planted::one(fault))
    }

    fn start(
        log: Replication<PrimaryBackup, Ballot>,
        planted: Planted<PlantedFault>,
    ) -> (Self, Outputs<Self>) {
        let view = View::first(log.setup.committee.size());
        let (detector, beat) = Default::default();
        let mut engine =
            PrimaryBackup { log, view, detector, beat, recorded_at_beat: 0, has_resigned: false, planted };
        engine.enter(view);
        let outputs = engine.settle();
        (engine, outputs)
    }

    fn enter(&mut self, view: View) {
        let (me, promised) = (self.log.setup.me, self.log.acceptor.promised());
        self.view = view;
        self.log.step_down();
        if !view.members.contains(me) {
            self.has_resigned = true;
        } else if let Some(ballot) = rules::ballot_to_lead(&view, me, promised) {
            if !self.planted.is(PlantedFault::ReusesAttempt) || ballot.attempt == 1 {
                self.log.promise(ballot);
            }
            let backups = || view.members.iter().filter(|member| *member != me);
            self.detector = Detector::new(backups());
            self.log.lead(backups(), rules::quorum(&view));
        } else {
            self.detector = Detector::new([view.primary].into_iter().filter(|primary| *primary != me));
        }
    }

    fn on_message(&mut self, from: ValidatorIndex, message: Message) {
        let Message::Replication(message) = message else { return self.log.heartbeat_to(from) };
        match self.log.on_message(from, message) {
            Heard::Leader { lacks_chosen: true } | Heard::Outdated => self.resign(),
            // A backup has promised a higher ballot of this same view. Only this primary creates the view's ballots, so
            // it must have created that ballot and then lost its record of it.
            Heard::Preempted(ballot) if ballot.view == self.view.number && self.log.leader().is_some() => {
                self.resign()
            }
            Heard::Leader { .. } | Heard::Follower { keeps_up: true } => self.detector.on_heard(from),
            Heard::Preempted(_) | Heard::Follower { .. } | Heard::Nothing => {}
        }
    }

    fn resign(&mut self) {
        if !self.planted.is(PlantedFault::IgnoresLostBlocks) {
            self.has_resigned = true;
            self.log.step_down();
        }
    }

    fn ping(&mut self) {
        if self.view.primary != self.log.setup.me {
            self.log.send(self.view.primary, Message::Ping);
        }
    }

    fn on_beat(&mut self) {
        let (recorded, durable) = self.log.acceptor.write_progress();
        // Outgoing heartbeats wait for this member's fsync, so a slow local disk makes peers seem silent. Count this
        // interval against the peers only if all records written before the previous heartbeat are durable.
        if std::mem::replace(&mut self.recorded_at_beat, recorded) <= durable {
            self.detector.on_beat(self.log.has_work());
        }
        self.log.heartbeat();
        if self.detector.has_doubts() {
            self.ping();
        }
        if self.planted.is(PlantedFault::SkipsViewService) {
            self.view
                .after(self.log.setup.me, &self.detector.suspects())
                .into_iter()
                .for_each(|view| self.enter(view));
        }
    }

    /// Whether this member is still active in `self.view`: it has neither resigned nor promised a later view's ballot.
    fn is_current(&self) -> bool {
        !self.has_resigned && self.view.number >= self.log.acceptor.promised().view
    }

    fn has_block(&self) -> bool {
        self.log.acceptor.last().height > self.log.setup.base.height
    }

    fn settle(&mut self) -> Outputs<PrimaryBackup> {
        // A primary's log may be empty because the primary has lost its data. A backup's reply would reveal the loss,
        // so a primary with an empty log proposes only after all backups have replied.
        let is_confirmed =
            self.log.leader().is_some_and(|it| it.followers().all(|backup| it.accepted(backup).is_some()));
        self.log.settle(is_confirmed || self.has_block());
        let is_busy = self.log.has_work()
            || self.detector.has_doubts()
            || (self.log.leader().is_some() && !is_confirmed);
        if !is_busy || self.has_resigned {
            self.beat.stop();
        } else if self.beat.running().is_none() {
            self.log.out.timers.push((Timer(self.beat.start()), self.log.setup.base_timeout / BEATS));
        }
        self.log.outputs()
    }
}
