//! The one loop that touches the world. It owns the replicas: events come in through one channel, and what replicas
//! ask for goes out to the network, to the disk's two writers and to whoever waits. It never blocks on any of them.

use super::Command;
use super::outbound::Outbound;
use super::shared::Shared;
use super::submission;
use super::timers::Timers;
use super::writers::{Durable, LedgerJob, LogJob, Writers, stored};
use crate::health::metrics::{self, Meter};
use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use witan_consensus::engine::{Evidence, Tick};
use witan_p2p::{Misbehaviour, ResponseToken};
use witan_replica::{
    Admission, Effects, Event, Group, Now, Origin, Source, Stretch, Ticket, Timer, VerifiedMessage,
};
use witan_storage::StorageError;
use witan_types::{Envelope, GroupId, IdentifiedTransaction, NodeId};

/// Events taken before timers are looked at again.
const EVENTS_AT_ONCE: usize = 256;
/// Requests of peers that may wait for an answer.
const MAX_QUESTIONS: usize = 1024;
/// What users may see is at most this old while no block comes.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(50);
/// How often figures are taken that are no events.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// How long what groups say when they leave may wait for the disk.
const LEAVE_WITHIN: Duration = Duration::from_millis(500);
/// The longest the loop sleeps: it shows that it is alive at least this often.
const LONGEST_SLEEP: Duration = Duration::from_millis(500);

/// The loop and everything it reaches.
pub(crate) struct EventLoop {
    groups: BTreeMap<GroupId, Box<dyn Group>>,
    outbound: Outbound,
    writers: Writers,
    shared: Arc<Shared>,
    meter: Meter,
    timers: Timers,
    started: Instant,
    /// What users may see has changed since it was published.
    changed: bool,
    published: Duration,
    measured: Duration,
    next_number: u64,
    questions: BTreeMap<Ticket, ResponseToken>,
    requests: BTreeMap<u64, (GroupId, NodeId)>,
    /// What groups say to others of this node, until the turn hands it over.
    envelopes: VecDeque<(GroupId, Arc<Envelope>)>,
    stretch: Stretch,
    /// When it ends, once it was told to.
    ends: Option<Instant>,
}

impl EventLoop {
    pub(crate) fn new(outbound: Outbound, writers: Writers, shared: Arc<Shared>) -> EventLoop {
        EventLoop {
            groups: BTreeMap::new(),
            outbound,
            writers,
            shared,
            meter: Meter::default(),
            timers: Timers::default(),
            started: Instant::now(),
            changed: true,
            published: Duration::ZERO,
            measured: Duration::ZERO,
            next_number: 0,
            questions: BTreeMap::new(),
            requests: BTreeMap::new(),
            envelopes: VecDeque::new(),
            stretch: Stretch::default(),
            ends: None,
        }
    }

    /// The clocks now.
    pub(crate) fn now(&self) -> Now {
        Now { tick: Tick(self.started.elapsed()), wall_ms: self.shared.clock.wall_ms() }
    }

    /// Takes in a group with what it asked for when it was opened.
    pub(crate) fn add_group(&mut self, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.groups.insert(id, group);
        self.obey(id, effects);
        self.publish();
    }

    /// Runs until told to stop or until the disk fails.
    ///
    /// # Errors
    /// If the disk failed: nothing more may be promised.
    pub(crate) fn run(mut self, commands: Receiver<Command>) -> Result<(), StorageError> {
        let end = loop {
            if let ControlFlow::Break(end) = self.turn(&commands) {
                break end;
            }
        };
        // The writers finish what waits; their reports find no reader any more.
        drop(commands);
        self.writers.finish();
        end
    }

    /// One turn: all events that wait, then the timers, then what groups say to each other, then what users may see.
    fn turn(&mut self, commands: &Receiver<Command>) -> ControlFlow<Result<(), StorageError>> {
        let left = self.ends.map_or(LONGEST_SLEEP, |end| end.saturating_duration_since(Instant::now()));
        let longest = if self.envelopes.is_empty() { LONGEST_SLEEP } else { Duration::ZERO };
        let sleep = self.timers.until_next(self.started.elapsed()).min(longest).min(left);
        match commands.recv_timeout(sleep) {
            Ok(command) => self.take(command)?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return ControlFlow::Break(Ok(())),
        }
        for command in commands.try_iter().take(EVENTS_AT_ONCE) {
            let may_be_thousands = matches!(command, Command::Submit(_));
            self.take(command)?;
            if may_be_thousands {
                break;
            }
        }
        self.fire_timers();
        self.hand_over();
        if let Some(stretch) = self.stretch.changed(self.now().tick) {
            self.step_all(|| Event::Stretch(stretch));
        }
        if self.has_left() {
            return ControlFlow::Break(Ok(()));
        }
        // Users were sent away before a node leaves.
        if self.ends.is_none() {
            self.publish();
        }
        ControlFlow::Continue(())
    }

    /// Lets every group say its last words, such as who is to lead after it.
    fn leave(&mut self) {
        if self.ends.is_none() {
            self.ends = Some(Instant::now() + LEAVE_WITHIN);
            self.step_all(|| Event::Leaving);
        }
    }

    /// Whether it was told to stop, and nothing waits for the disk any more, or has waited long enough.
    fn has_left(&self) -> bool {
        let is_done =
            |end: Instant| Instant::now() >= end || !self.groups.values().any(|group| group.holds_back());
        self.ends.is_some_and(is_done)
    }

    fn take(&mut self, command: Command) -> ControlFlow<Result<(), StorageError>> {
        match command {
            Command::Stop => self.leave(),
            Command::DiskFailed(error) => return ControlFlow::Break(Err(error)),
            Command::Message(source, message, room) => {
                self.step(message.group(), Event::Message(source, message));
                drop(room);
            }
            Command::Request(from, token, message) => self.take_request(from, token, message),
            Command::Response(id, message) => {
                if let Some((group, from)) = self.requests.remove(&id) {
                    if message.group() != group {
                        self.outbound.network().report(from, Misbehaviour::Malformed);
                    }
                    self.step(group, Event::Message(Source::Node(from), message));
                }
            }
            Command::RequestFailed(id) => {
                if let Some((group, from)) = self.requests.remove(&id) {
                    self.step(group, Event::RequestFailed(from));
                }
            }
            Command::PeerUp(node) => self.step_all(|| Event::PeerUp(node)),
            Command::PeerDown(node) => self.step_all(|| Event::PeerDown(node)),
            Command::Submit(all) => submission::admit(all, |group, list| self.take_in(group, list)),
            Command::IsPending(id, answer) => {
                // The asker may have given up.
                answer.send(self.groups.values().any(|group| group.is_pending(&id))).ok();
            }
            Command::Durable(Durable { records, batches }) => {
                records.into_iter().for_each(|(group, seq)| self.step(group, Event::Durable(seq)));
                batches
                    .into_iter()
                    .for_each(|(group, number)| self.step(group, Event::BatchesDurable(number)));
            }
            Command::PauseVoting(paused) => self.step_all(|| Event::PauseVoting(paused)),
            Command::ProcessorShort { waited } => self.stretch.saw_shortage(self.now().tick, waited),
            Command::Written(group, seq) => self.step(group, Event::Written(seq)),
            Command::LedgerDurable(writes) => {
                writes.into_iter().for_each(|(group, seq)| self.step(group, Event::LedgerDurable(seq)));
            }
        }
        ControlFlow::Continue(())
    }

    fn take_request(&mut self, from: NodeId, token: ResponseToken, message: VerifiedMessage) {
        if self.questions.len() < MAX_QUESTIONS {
            let ticket = self.ticket();
            self.questions.insert(ticket, token);
            self.step(message.group(), Event::Message(Source::Request(from, ticket), message));
            self.questions.remove(&ticket);
        }
    }

    /// A group answers for transactions in the step that takes them.
    fn take_in(&mut self, id: GroupId, list: Vec<(Origin, IdentifiedTransaction)>) -> Vec<Admission> {
        let (now, ticket) = (self.now(), self.ticket());
        let Some(group) = self.groups.get_mut(&id) else { return Vec::new() };
        let mut effects = group.step(now, Event::SubmitFrom(ticket, list));
        let admissions = effects.admissions.pop().map(|(_, admissions)| admissions);
        self.obey(id, effects);
        admissions.unwrap_or_default()
    }

    fn ticket(&mut self) -> Ticket {
        self.next_number += 1;
        Ticket(self.next_number)
    }

    fn step_all(&mut self, event: impl Fn() -> Event) {
        let ids: Vec<GroupId> = self.groups.keys().copied().collect();
        for id in ids {
            self.step(id, event());
        }
    }

    fn step(&mut self, id: GroupId, event: Event) {
        let now = self.now();
        let Some(group) = self.groups.get_mut(&id) else { return };
        let effects = group.step(now, event);
        self.obey(id, effects);
    }

    fn fire_timers(&mut self) {
        for (group, timer) in self.timers.due(self.started.elapsed()) {
            self.step(group, Event::Timer(timer));
        }
    }

    /// Hands what groups said to the groups it is for. What these say in turn waits for the next turn, so that two groups
    /// that answer each other can't keep the loop from all else.
    fn hand_over(&mut self) {
        for (group, envelope) in std::mem::take(&mut self.envelopes) {
            self.step(group, Event::Envelope(envelope));
        }
    }

    /// Does what a replica asks, in the order of the fields. Admissions are for who submitted.
    fn obey(&mut self, id: GroupId, effects: Effects) {
        let Effects { persist: records, truncate, batches, forget_batches, signed_before, .. } = effects;
        let job = LogJob { records, truncate, batches, forget_batches, signed_before, ..LogJob::of(id) };
        if !job.is_empty() {
            self.writers.log(job);
        }
        self.changed |= !effects.writes.is_empty() || !effects.notices.is_empty();
        if !effects.writes.is_empty() {
            self.stretch.wrote(id, self.now().tick);
            self.writers.ledger(LedgerJob { group: id, writes: effects.writes });
        }
        for outgoing in effects.send {
            self.outbound.send(id, &outgoing);
        }
        for (node, message) in effects.requests {
            self.next_number += 1;
            self.requests.insert(self.next_number, (id, node));
            self.outbound.request(id, node, self.next_number, &message);
        }
        for (ticket, message) in effects.replies {
            if let Some(token) = self.questions.remove(&ticket) {
                self.outbound.respond(id, token, &message);
            }
        }
        for relay in effects.relays {
            if self.outbound.relay(id, &relay) && self.groups.contains_key(&relay.to) {
                self.envelopes.push_back((relay.to, relay.envelope));
            }
        }
        for message in effects.gossip {
            self.outbound.gossip(id, &message);
        }
        self.set_timers(id, effects.timers);
        if !effects.accuse.is_empty() {
            self.accuse(id, effects.accuse);
        }
        for notice in effects.notices {
            self.meter.notice(&notice);
            self.shared.tell(id, &notice);
        }
    }

    /// Members were caught lying: told at once, and kept by the log's writer, for which nothing waits.
    fn accuse(&mut self, id: GroupId, accused: Vec<Evidence>) {
        let mut kept = Vec::with_capacity(accused.len());
        for evidence in accused {
            tracing::error!(
                group = id.0,
                validator = evidence.validator.0,
                conflict = evidence.conflict,
                "accused"
            );
            metrics::accused(1);
            kept.push(stored(id, evidence, self.shared.clock.wall_ms()));
        }
        self.writers.log(LogJob { evidence: kept, ..LogJob::of(id) });
    }

    fn set_timers(&mut self, id: GroupId, timers: Vec<(Timer, Duration)>) {
        let now = self.started.elapsed();
        for (timer, after) in timers {
            self.timers.set((id, timer), now + after);
        }
    }

    /// What users may read of the replicas: at once when a block came, else now and then.
    fn publish(&mut self) {
        self.shared.beat();
        let now = self.now();
        let Tick(elapsed) = now.tick;
        if !self.changed && elapsed.saturating_sub(self.published) < PUBLISH_INTERVAL {
            return;
        }
        let measure = elapsed.saturating_sub(self.measured) >= MEASURE_INTERVAL;
        for (id, group) in &self.groups {
            let status = group.status(now);
            if measure {
                self.meter.status(&status);
            }
            self.shared.publish(*id, status, group.proofs());
        }
        if measure {
            self.meter.network(&self.outbound.network().counters());
            self.measured = elapsed;
        }
        (self.changed, self.published) = (false, elapsed);
    }
}

#[cfg(test)]
mod tests;
