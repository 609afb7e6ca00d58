//! The event loop, which owns the replicas and performs their I/O.
//!
//! Events arrive through one channel. The replicas' effects go to the network, the two disk writers and waiting
//! clients, and the loop never blocks on any of them.

use super::Command;
use super::groups::OpenGroup;
use super::outbound::Outbound;
use super::shared::Shared;
use super::submission;
use super::timers::Timers;
use super::writers::{Barrier, Durable, LedgerJob, LogJob, Writers};
use crate::health::metrics::{self, Meter};
use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use witan_consensus::engine::Tick;
use witan_p2p::{Misbehaviour, ResponseToken};
use witan_replica::host::{Action, Host, LogWrite};
use witan_replica::{Admission, Effects, Event, Group, Now};
use witan_storage::StorageError;
use witan_types::{Envelope, GroupId, NodeId};

/// The maximum number of queued events handled before timers are checked again.
const MAX_EVENTS_PER_ITERATION: usize = 256;
/// The interval at which group status is republished while the ledger is unchanged.
const PUBLISH_INTERVAL: Duration = Duration::from_millis(50);
/// The sampling interval of gauges and network counters.
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// The time that final messages may wait for the disk at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_millis(500);
/// The maximum sleep, which bounds the interval between liveness heartbeats.
const MAX_SLEEP: Duration = Duration::from_millis(500);

/// The event loop's state and output handles.
pub(crate) struct EventLoop {
    host: Host<ResponseToken>,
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
    /// Envelopes between hosted groups, awaiting local delivery.
    envelopes: VecDeque<(GroupId, Arc<Envelope>)>,
    /// The connected peers, for a replica that opens later.
    peers: BTreeSet<NodeId>,
    /// The groups whose ledger is being replaced.
    closed: BTreeSet<GroupId>,
    /// The shutdown deadline, once a stop is requested.
    deadline: Option<Instant>,
}

impl EventLoop {
    pub(crate) fn new(
        host: Host<ResponseToken>,
        outbound: Outbound,
        writers: Writers,
        shared: Arc<Shared>,
    ) -> EventLoop {
        EventLoop {
            host,
            outbound,
            writers,
            started: shared.started(),
            shared,
            meter: Meter::default(),
            timers: Timers::default(),
            changed: true,
            published: Duration::ZERO,
            measured: Duration::ZERO,
            envelopes: VecDeque::new(),
            peers: BTreeSet::new(),
            closed: BTreeSet::new(),
            deadline: None,
        }
    }

    /// Reads the monotonic and wall clocks.
    pub(crate) fn now(&self) -> Now {
        self.shared.now()
    }

    /// Adds a group and applies the effects of opening it.
    pub(crate) fn add_group(&mut self, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.host.add_group(self.now(), id, group, effects);
        self.perform_actions();
        self.publish();
    }

    fn close_group(&mut self, id: GroupId, barrier: Barrier) {
        self.host.remove_group(id);
        self.timers.clear(id);
        self.closed.insert(id);
        self.shared.forget_flushed(id);
        self.writers.flush(barrier);
    }

    /// Adds the new replica of a closed group, and tells it what the old one knew of this node.
    fn reopen_group(&mut self, id: GroupId, OpenGroup { group, effects, .. }: OpenGroup) {
        self.closed.remove(&id);
        self.changed = true;
        self.host.add_group(self.now(), id, group, effects);
        self.step(id, Event::PauseVoting(self.shared.is_voting_paused()));
        self.peers.clone().into_iter().for_each(|node| self.step(id, Event::PeerUp(node)));
    }

    /// Runs until [`Command::Stop`] or a disk failure.
    ///
    /// # Errors
    /// If the disk fails, since votes can then no longer be made durable.
    pub(crate) fn run(mut self, commands: Receiver<Command>) -> Result<(), StorageError> {
        let end = loop {
            if let ControlFlow::Break(end) = self.iterate(&commands) {
                break end;
            }
        };
        // Drop the receiver first, so that the writers cannot block on it while they drain.
        drop(commands);
        self.writers.finish();
        end
    }

    /// Runs one iteration: queued events, timers, local envelopes, then status publication.
    fn iterate(&mut self, commands: &Receiver<Command>) -> ControlFlow<Result<(), StorageError>> {
        let left = self.deadline.map_or(MAX_SLEEP, |end| end.saturating_duration_since(Instant::now()));
        let longest = if self.envelopes.is_empty() { MAX_SLEEP } else { Duration::ZERO };
        let sleep = self.timers.until_next(self.started.elapsed()).min(longest).min(left);
        match commands.recv_timeout(sleep) {
            Ok(command) => self.handle(command)?,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return ControlFlow::Break(Ok(())),
        }
        for command in commands.try_iter().take(MAX_EVENTS_PER_ITERATION) {
            let is_bulk = matches!(command, Command::Submit(_));
            self.handle(command)?;
            if is_bulk {
                break;
            }
        }
        self.fire_timers();
        self.deliver_envelopes();
        self.host.update_stretch(self.now());
        self.perform_actions();
        if self.is_shut_down() {
            return ControlFlow::Break(Ok(()));
        }
        // RPC has already stopped during shutdown.
        if self.deadline.is_none() {
            self.publish();
        }
        ControlFlow::Continue(())
    }

    /// Starts shutdown and lets every group send its final messages, such as a leadership handover.
    fn begin_shutdown(&mut self) {
        if self.deadline.is_none() {
            self.deadline = Some(Instant::now() + SHUTDOWN_GRACE);
            self.host.step_all(self.now(), || Event::Leaving);
        }
    }

    /// Whether shutdown is complete: no message waits for the disk, or the deadline has passed.
    fn is_shut_down(&self) -> bool {
        let is_done =
            |end: Instant| Instant::now() >= end || !self.host.groups().any(|(_, group)| group.holds_back());
        self.deadline.is_some_and(is_done)
    }

    fn handle(&mut self, command: Command) -> ControlFlow<Result<(), StorageError>> {
        let (now, host) = (self.now(), &mut self.host);
        match command {
            Command::Stop => self.begin_shutdown(),
            Command::DiskFailed(error) => return ControlFlow::Break(Err(error)),
            Command::Message(source, message, _permit) => {
                host.step(now, message.group(), Event::Message(source, message))
            }
            Command::Request(from, token, message) => {
                host.on_request(now, from, token, message);
            }
            Command::Response(id, message) => {
                if let Some(peer) = host.on_response(now, id, message) {
                    self.outbound.network().report(peer, Misbehaviour::Malformed);
                }
            }
            Command::RequestFailed(id) => host.on_request_failed(now, id),
            Command::PeerUp(node) => {
                self.peers.insert(node);
                host.step_all(now, || Event::PeerUp(node));
            }
            Command::PeerDown(node) => {
                self.peers.remove(&node);
                host.step_all(now, || Event::PeerDown(node));
            }
            Command::Step(group, event) => host.step(now, group, *event),
            Command::Close(group, barrier) => self.close_group(group, barrier),
            Command::Open(group, open) => self.reopen_group(group, *open),
            Command::Submit(all) => submission::admit(all, |group, list| {
                if self.closed.contains(&group) {
                    // Clients retry after this answer.
                    return vec![Admission::MempoolFull; list.len()];
                }
                let admissions = self.host.submit(self.now(), group, list);
                self.perform_actions();
                admissions
            }),
            Command::IsPending(id, answer) => {
                // The requester may have timed out.
                answer.send(host.groups().any(|(_, group)| group.is_pending(&id))).ok();
            }
            Command::Durable(Durable { records, batches }) => {
                records.into_iter().for_each(|(group, seq)| self.step(group, Event::Durable(seq)));
                batches
                    .into_iter()
                    .for_each(|(group, number)| self.step(group, Event::BatchesDurable(number)));
            }
            Command::PauseVoting(paused) => host.step_all(now, || Event::PauseVoting(paused)),
            Command::CpuPressure { waited } => host.on_cpu_pressure(now.tick, waited),
            Command::Written(group, seq) => host.step(now, group, Event::Written(seq)),
            Command::LedgerDurable(writes) => {
                writes.into_iter().for_each(|(group, seq)| self.step(group, Event::LedgerDurable(seq)));
            }
        }
        self.perform_actions();
        ControlFlow::Continue(())
    }

    fn step(&mut self, group: GroupId, event: Event) {
        self.host.step(self.now(), group, event);
        self.perform_actions();
    }

    fn fire_timers(&mut self) {
        for (group, timer) in self.timers.due(self.started.elapsed()) {
            self.step(group, Event::Timer(timer));
        }
    }

    /// Delivers envelopes between hosted groups. Replies wait for the next iteration, so that two groups answering each
    /// other cannot monopolize the loop.
    fn deliver_envelopes(&mut self) {
        for (group, envelope) in std::mem::take(&mut self.envelopes) {
            self.step(group, Event::Envelope(envelope));
        }
    }

    fn perform_actions(&mut self) {
        for (group, action) in self.host.take_actions() {
            match action {
                Action::Store(log, writes) => {
                    self.write_log(group, log);
                    if !writes.is_empty() {
                        self.changed = true;
                        self.writers.ledger(LedgerJob { group, writes });
                    }
                }
                Action::Send(nodes, class, bytes) => self.outbound.send(group, &nodes, class, &bytes),
                Action::Request(node, id, message) => self.outbound.request(group, node, id, &message),
                Action::Respond(token, message) => self.outbound.respond(group, token, &message),
                Action::Relay(relay) => {
                    if self.outbound.relay(group, &relay) && self.host.group(relay.to).is_some() {
                        self.envelopes.push_back((relay.to, relay.envelope));
                    }
                }
                Action::Gossip(message) => self.outbound.gossip(group, &message),
                Action::SetTimer(timer, after) => {
                    self.timers.set((group, timer), self.started.elapsed() + after)
                }
                Action::Notify(notice) => {
                    self.changed = true;
                    self.meter.notice(&notice);
                    self.shared.notify(group, &notice);
                }
            }
        }
    }

    fn write_log(&self, group: GroupId, write: LogWrite) {
        for evidence in &write.evidence {
            let (validator, conflict) = (evidence.validator.0, evidence.conflict);
            tracing::error!(
                group = group.0,
                validator,
                conflict,
                "accused of equivocation: the validator signed conflicting messages"
            );
            metrics::accused(1);
        }
        if write != LogWrite::default() {
            self.writers.log(LogJob { group, write, time_ms: self.shared.clock.wall_ms() });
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
        for (id, group) in self.host.groups() {
            let status = group.status(now);
            if measure {
                self.meter.status(&status);
            }
            self.shared.publish(id, status, group.proofs());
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
