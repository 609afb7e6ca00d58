//! The event loop, which owns the replicas and performs their I/O.
//!
//! Events arrive through one channel. The replicas' effects go to the network, the two disk writers and waiting
//! clients, and the loop never blocks on any of them.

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

/// The maximum number of queued events handled before timers are checked again.
const EVENTS_AT_ONCE: usize = 256;
/// The maximum number of unanswered peer requests.
const MAX_QUESTIONS: usize = 1024;
/// The interval at which group status is republished while the ledger is unchanged.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(50);
/// The sampling interval of gauges and network counters.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// The time that final messages may wait for the disk at shutdown.
const LEAVE_WITHIN: Duration = Duration::from_millis(500);
/// The maximum sleep, which bounds the interval between liveness heartbeats.
const LONGEST_SLEEP: Duration = Duration::from_millis(500);

/// The event loop's state and output handles.
pub(crate) struct EventLoop {
    groups: BTreeMap<GroupId, Box<dyn Group>>,
    outbound: Outbound,
    writers: Writers,
    shared: Arc<Shared>,
    meter: Meter,
    timers: Timers,
    started: Instant,
    /// Whether client-visible state has changed since it was last published.
    changed: bool,
    published: Duration,
    measured: Duration,
    next_number: u64,
    questions: BTreeMap<Ticket, ResponseToken>,
    requests: BTreeMap<u64, (GroupId, NodeId)>,
    /// Envelopes between hosted groups, awaiting local delivery.
    envelopes: VecDeque<(GroupId, Arc<Envelope>)>,
    stretch: Stretch,
    /// The shutdown deadline, once a stop is requested.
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

    /// Reads the monotonic and wall clocks.
    pub(crate) fn now(&self) -> Now {
        Now { tick: Tick(self.started.elapsed()), wall_ms: self.shared.clock.wall_ms() }
    }

    /// Adds a group and applies the effects of opening it.
    pub(crate) fn add_group(&mut self, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.groups.insert(id, group);
        self.obey(id, effects);
        self.publish();
    }

    /// Runs until [`Command::Stop`] or a disk failure.
    ///
    /// # Errors
    /// If the disk fails, since votes can then no longer be made durable.
    pub(crate) fn run(mut self, commands: Receiver<Command>) -> Result<(), StorageError> {
        let end = loop {
            if let ControlFlow::Break(end) = self.turn(&commands) {
                break end;
            }
        };
        // Drop the receiver first, so that the writers cannot block on it while they drain.
        drop(commands);
        self.writers.finish();
        end
    }

    /// Runs one iteration: queued events, timers, local envelopes, then status publication.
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
        // RPC has already stopped during shutdown.
        if self.ends.is_none() {
            self.publish();
        }
        ControlFlow::Continue(())
    }

    /// Starts shutdown and lets every group send its final messages, such as a leadership handover.
    fn leave(&mut self) {
        if self.ends.is_none() {
            self.ends = Some(Instant::now() + LEAVE_WITHIN);
            self.step_all(|| Event::Leaving);
        }
    }

    /// Whether shutdown is complete: no message waits for the disk, or the deadline has passed.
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
                // The requester may have timed out.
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

    /// Submits transactions to a group, which returns their admission results in the same step.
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

    /// Delivers envelopes between hosted groups. Replies wait for the next iteration, so that two groups answering each
    /// other cannot monopolize the loop.
    fn hand_over(&mut self) {
        for (group, envelope) in std::mem::take(&mut self.envelopes) {
            self.step(group, Event::Envelope(envelope));
        }
    }

    /// Applies a replica's effects in field order. Admissions are left to the submitter.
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

    /// Logs equivocation evidence and queues it for storage, without waiting for durability.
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

    /// Publishes the replicas' status: immediately after a change, otherwise periodically.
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
