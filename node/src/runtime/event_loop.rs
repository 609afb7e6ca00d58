//! The event loop, which owns the replicas and performs their I/O.
//!
//! Events arrive through one channel. The replicas' effects go to the network, the two disk writers and waiting
//! clients, and the loop never blocks on any of them.

use super::Command;
use super::adopt::{Adopter, GroupTask};
use super::groups::{self, OpenGroup};
use super::outbound::Outbound;
use super::releases::Releases;
use super::shared::Shared;
use super::submission;
use super::timers::Timers;
use super::writers::{Barrier, Durable, LedgerJob, LogJob, Writers};
use crate::error::NodeError;
use crate::health::metrics::{self, Meter};
use crate::health::traces::BlockObserver;
use crate::maintenance::is_marked_abandoned;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};
use witan_consensus::engine::Tick;
use witan_consensus::guard;
use witan_ledger::Workers;
use witan_ledger::mempool::Loads;
use witan_ledger::reads::Cut;
use witan_p2p::{Misbehaviour, ResponseToken};
use witan_replica::event::LowSpace;
use witan_replica::host::{Action, Host, LogWrite, NoCut};
use witan_replica::window::Backlog;
use witan_replica::{
    Admission, Effects, Event, FailureReport, Group, GroupStatus, Now, Origin, SharedSignatures, Standing,
};
use witan_storage::StorageError;
use witan_types::{Envelope, GroupId, IdentifiedTransaction, NodeId};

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
    /// Absent if tracing is off.
    observer: Option<BlockObserver>,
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
    releases: Releases,
    /// The groups whose ledger is being replaced.
    closed: BTreeSet<GroupId>,
    /// The shutdown deadline, once a stop is requested.
    deadline: Option<Instant>,
    /// Absent in tests of the loop alone.
    adopter: Option<Adopter>,
    /// The queue of transactions for remote groups to which their slots have moved.
    misrouted: Option<tokio::sync::mpsc::Sender<(GroupId, Vec<IdentifiedTransaction>)>>,
    /// The protocol version that this release lacks, once a group has reached it.
    unsupported: Option<u32>,
    /// The protocol version that the root group was last told it may admit.
    upgradable: u32,
    /// The latest report, for a replica that opens later.
    low_space: LowSpace,
    /// The clients of the host's reads, by ID.
    readers: BTreeMap<u64, oneshot::Sender<Result<Cut, NoCut>>>,
    /// Absent in tests of the loop alone.
    signatures: Option<SharedSignatures>,
    workers: Option<Arc<dyn Workers>>,
    /// The requests in flight to the remote signer, if there is one.
    to_sign: Option<watch::Sender<(u64, Vec<guard::Request>)>>,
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
            observer: None,
            timers: Timers::default(),
            changed: true,
            published: Duration::ZERO,
            measured: Duration::ZERO,
            envelopes: VecDeque::new(),
            peers: BTreeSet::new(),
            releases: Releases::default(),
            closed: BTreeSet::new(),
            deadline: None,
            adopter: None,
            misrouted: None,
            unsupported: None,
            upgradable: witan_types::FIRST_PROTOCOL,
            low_space: LowSpace::default(),
            readers: BTreeMap::new(),
            signatures: None,
            workers: None,
            to_sign: None,
        }
    }

    /// Makes the loop follow changes of the directory.
    pub(crate) fn adopting(self, adopter: Adopter) -> EventLoop {
        EventLoop { adopter: Some(adopter), ..self }
    }

    pub(crate) fn forwarding_to(
        self,
        queue: tokio::sync::mpsc::Sender<(GroupId, Vec<IdentifiedTransaction>)>,
    ) -> EventLoop {
        EventLoop { misrouted: Some(queue), ..self }
    }

    pub(crate) fn caching(self, signatures: SharedSignatures) -> EventLoop {
        EventLoop { signatures: Some(signatures), ..self }
    }

    pub(crate) fn hashing_on(self, workers: Option<Arc<dyn Workers>>) -> EventLoop {
        EventLoop { workers, ..self }
    }

    pub(crate) fn signing_through(
        self,
        to_sign: Option<watch::Sender<(u64, Vec<guard::Request>)>>,
    ) -> EventLoop {
        EventLoop { to_sign, ..self }
    }

    pub(crate) fn observed_by(self, observer: Option<BlockObserver>) -> EventLoop {
        EventLoop { observer, ..self }
    }

    /// Reads the monotonic and wall clocks.
    pub(crate) fn now(&self) -> Now {
        self.shared.now()
    }

    /// Adds a group and applies the effects of opening it.
    pub(crate) fn add_group(&mut self, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.host_group(id, group, effects);
        if self.adopter.as_ref().is_some_and(|it| is_marked_abandoned(&it.ledger, id)) {
            let event = if id == GroupId::ROOT { Event::WasAbandoned } else { Event::ShardWasAbandoned };
            self.step(GroupId::ROOT, event);
        }
        self.perform_actions();
        // Readers must know that a ledger is abandoned before the loop runs.
        self.changed = true;
        self.publish();
    }

    fn host_group(&mut self, id: GroupId, group: Box<dyn Group>, effects: Effects) {
        self.host.add_group(self.now(), id, group, effects);
        if let Some(signatures) = self.signatures.clone() {
            self.host.step(self.now(), id, Event::Signatures(signatures));
        }
        if let Some(workers) = self.workers.clone() {
            self.host.step(self.now(), id, Event::Workers(workers));
        }
    }

    fn close_group(&mut self, id: GroupId, barrier: Barrier) {
        // The mempool ends with the replica, and no report follows until the group reopens.
        if let Some(mut backlog) = self.backlog(id) {
            (backlog.pending, backlog.is_cut_off) = (Loads::default(), false);
            self.shared.window.lock().observe(self.now().tick, id, backlog);
        }
        self.host.remove_group(id);
        self.timers.clear(id);
        self.closed.insert(id);
        self.shared.forget_flushed(id);
        self.adopter.iter().for_each(|adopter| adopter.publish_verdicts(&self.host));
        self.writers.flush(barrier);
    }

    /// Adds the new replica of a closed group, and tells it what the old one knew of this node.
    fn reopen_group(&mut self, id: GroupId, OpenGroup { group, effects, verifier }: OpenGroup) {
        self.adopter.iter().for_each(|adopter| adopter.set_verifier(id, verifier.clone()));
        self.closed.remove(&id);
        self.changed = true;
        self.host_group(id, group, effects);
        if id == GroupId::ROOT {
            self.peers.clone().into_iter().for_each(|node| self.await_release(node));
        } else {
            self.step(id, Event::Directory(Arc::clone(self.host.directory())));
        }
        self.step(id, Event::PauseVoting(self.shared.is_voting_paused()));
        self.step(id, Event::LowSpace(self.low_space.clone()));
        self.peers.clone().into_iter().for_each(|node| self.step(id, Event::PeerUp(node)));
        self.publish();
        self.adopter.iter().for_each(|adopter| adopter.on_opened(id));
    }

    /// Drops the replicas of retired shards. Their last published status stays, for reads of their history.
    fn close_retired(&mut self) {
        for id in self.host.retired() {
            let tenure = self.host.group(id).and_then(|group| group.proofs().tenure());
            let has_handoff = |moved| tenure.as_ref().is_some_and(|tenure| tenure.handoff(moved).is_some());
            let serves_history = groups::has_whole_history(self.host.directory(), id, has_handoff)
                && !self.host.eligibility().is_abandoned(id);
            tracing::info!(group = id.0, serves_history, "the shard is retired");
            self.host.retire(self.now(), id);
            self.perform_actions();
            self.timers.clear(id);
            self.adopter.iter_mut().for_each(|adopter| adopter.on_retired(id, serves_history));
            self.shared.retire(id, serves_history);
            metrics::retired(id);
        }
    }

    /// Keeps a peer from counting until its release, and so its branch, is known.
    fn await_release(&mut self, node: NodeId) {
        self.releases.insert(self.started.elapsed(), node);
        self.step(GroupId::ROOT, Event::PeerProtocol(node, None));
    }

    fn report_releases(&mut self) {
        let now = self.started.elapsed();
        if self.releases.is_due(now) {
            let peers = self.outbound.network().peers().into_iter().map(|peer| (peer.node, peer.protocol));
            for (node, protocol) in self.releases.poll(now, peers) {
                self.step(GroupId::ROOT, Event::PeerProtocol(node, Some(protocol)));
            }
        }
    }

    /// Tells the root group which upgrades it may admit.
    fn report_upgradable(&mut self) {
        if let Some(protocol) = self.adopter.as_ref().map(Adopter::upgradable) {
            self.upgradable = protocol;
            self.step(GroupId::ROOT, Event::Upgradable(protocol));
        }
    }

    /// Runs until [`Command::Stop`] or a disk failure.
    ///
    /// # Errors
    /// If the disk fails, since votes can then no longer be made durable, or a group needs a newer release.
    pub(crate) fn run(mut self, commands: Receiver<Command>) -> Result<(), NodeError> {
        let end = loop {
            if let ControlFlow::Break(end) = self.iterate(&commands) {
                break end;
            }
        };
        // Drop the receiver first, so that the writers cannot block on it while they drain.
        drop(commands);
        self.writers.finish();
        end?;
        self.unsupported.map_or(Ok(()), |needed| Err(NodeError::UnsupportedProtocol { needed }))
    }

    /// Runs one iteration: queued events, timers, local envelopes, then status publication.
    fn iterate(&mut self, commands: &Receiver<Command>) -> ControlFlow<Result<(), StorageError>> {
        let left = self.deadline.map_or(MAX_SLEEP, |end| end.saturating_duration_since(Instant::now()));
        let idle = MAX_SLEEP.min(self.releases.interval());
        let longest = if self.envelopes.is_empty() { idle } else { Duration::ZERO };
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
        self.report_releases();
        self.fire_timers();
        self.deliver_envelopes();
        self.host.update_stretch(self.now());
        if self.unsupported.is_some() {
            self.begin_shutdown();
        }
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
        // Right after the start, a forwarded upgrade would be dropped until the next periodic report.
        let is_for_root =
            matches!(&command, Command::Message(_, message, _) if message.group() == GroupId::ROOT);
        if is_for_root && self.upgradable < witan_types::NEWEST_PROTOCOL {
            self.report_upgradable();
        }
        self.observer.iter_mut().for_each(BlockObserver::begin_step);
        let (now, host) = (self.now(), &mut self.host);
        match command {
            Command::Stop => self.begin_shutdown(),
            Command::DiskFailed(error) => return ControlFlow::Break(Err(error)),
            Command::Message(source, message, room) => {
                self.shared.note_wait(source.node(), &room);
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
                self.await_release(node);
                self.host.step_all(self.now(), || Event::PeerUp(node));
            }
            Command::PeerDown(node) => {
                self.peers.remove(&node);
                self.releases.remove(&node);
                host.step_all(now, || Event::PeerDown(node));
            }
            Command::Step(group, event) => host.step(now, group, *event),
            Command::Close(group, barrier) => self.close_group(group, barrier),
            Command::Open(group, open) => self.reopen_group(group, *open),
            Command::Submit(all) => submission::admit(all, |group, list| self.admit(group, list)),
            Command::Rejoin => host.step_all(now, || Event::Rejoin),
            Command::Recover(certificate, answer) => {
                let verdict = host.group(GroupId::ROOT).map(|root| root.check_signed_recovery(&certificate));
                host.step(now, GroupId::ROOT, Event::RecoverSigned(certificate));
                answer.send(verdict.unwrap_or(Err("the root group is being reopened".into()))).ok();
            }
            Command::IsPending(id, answer) => {
                // The requester may have timed out.
                answer.send(host.is_pending(&id)).ok();
            }
            Command::Presence(list, answer) => {
                answer.send(list.iter().map(|(group, tx)| host.presence(now, *group, tx)).collect()).ok();
            }
            Command::Read(subject, answer) => drop(self.readers.insert(host.read(now, subject), answer)),
            Command::Durable(durable) => self.on_durable(durable),
            Command::PauseVoting(paused) => host.step_all(now, || Event::PauseVoting(paused)),
            Command::LowSpace(space) => {
                host.step_all(now, || Event::LowSpace(space.clone()));
                self.low_space = space;
            }
            Command::CpuPressure { waited } => {
                self.shared.backlog().on_transactions(Instant::now(), waited);
                host.on_cpu_pressure(now.tick, waited);
            }
            Command::Signer(view) => host.on_signer(now, view),
            Command::Signed(id, answers) => host.on_signed(now, id, answers),
            Command::Written(group, seq) => host.step(now, group, Event::Written(seq)),
            Command::LedgerDurable(writes) => {
                writes.into_iter().for_each(|(group, seq)| self.step(group, Event::LedgerDurable(seq)));
            }
        }
        self.perform_actions();
        ControlFlow::Continue(())
    }

    fn on_durable(&mut self, Durable { records, batches }: Durable) {
        records.into_iter().for_each(|(group, seq)| self.step(group, Event::Durable(seq)));
        for (group, number) in batches {
            self.observer.iter().for_each(|observer| observer.on_batches_durable(group, number));
            self.step(group, Event::BatchesDurable(number));
        }
    }

    fn admit(&mut self, group: GroupId, list: Vec<(Origin, IdentifiedTransaction)>) -> Vec<Admission> {
        if self.closed.contains(&group) {
            // Clients retry after this answer.
            return vec![Admission::MempoolFull; list.len()];
        }
        if list
            .iter()
            .any(|(_, tx)| matches!(tx.transaction.action(), Some(witan_types::Action::Upgrade { .. })))
        {
            self.report_upgradable();
        }
        let admissions = self.host.submit(self.now(), group, list);
        // Before the submissions release their places, so that the window never misses them.
        self.report_backlog(group);
        self.perform_actions();
        admissions
    }

    fn report_backlog(&self, group: GroupId) {
        if let Some(backlog) = self.backlog(group) {
            self.shared.window.lock().observe(self.now().tick, group, backlog);
        }
    }

    /// `None` until clients are routed to the replica, because the outbox reports the shard until then.
    fn backlog(&self, group: GroupId) -> Option<Backlog> {
        let is_hosted = self.adopter.as_ref().is_none_or(|adopter| adopter.topology.hosts(group));
        self.host.group(group).filter(|_| is_hosted)?.backlog()
    }

    fn step(&mut self, group: GroupId, event: Event) {
        self.observer.iter_mut().for_each(BlockObserver::begin_step);
        self.host.step(self.now(), group, event);
        self.perform_actions();
    }

    fn fire_timers(&mut self) {
        self.outbound.hold_sync();
        for (group, timer) in self.timers.due(self.started.elapsed()) {
            self.step(group, Event::Timer(timer));
        }
        self.outbound.release_sync();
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
            self.observer.iter().for_each(|observer| observer.on_action(group, &action));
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
                    self.timers.start((group, timer), self.started.elapsed(), after)
                }
                Action::Notify(notice) => {
                    self.changed = true;
                    self.meter.notice(&notice, self.shared.clock.wall_ms());
                    self.shared.notify(group, &notice);
                }
                Action::Verify(verifier) => {
                    self.changed = true;
                    self.adopter.iter().for_each(|adopter| adopter.set_verifier(group, (*verifier).clone()));
                }
                Action::Adopt(directory) => {
                    self.outbound.adopt(&directory);
                    self.adopter.iter_mut().for_each(|adopter| adopter.adopt(Arc::clone(&directory)));
                }
                Action::Rewind(height) => {
                    self.adopter.iter().for_each(|adopter| adopter.run(GroupTask::Rewind(group, height)));
                }
                Action::Discard => self.adopter.iter().for_each(|it| it.run(GroupTask::Discard(group))),
                // If the queue is full, their clients time out and resubmit.
                Action::Forward(list) => {
                    drop(self.misrouted.as_ref().map(|queue| queue.try_send((group, list))))
                }
                Action::Reported(FailureReport { epoch, view, suspects }) => tracing::warn!(
                    group = group.0,
                    epoch = epoch.0,
                    view,
                    ?suspects,
                    "members do not respond: asking the root group for a view without them"
                ),
                // The client may have disconnected.
                Action::Read(id, cut) => drop(self.readers.remove(&id).map(|answer| answer.send(cut))),
                Action::Sign(id, requests) => drop(self.to_sign.as_ref().map(|it| it.send((id, requests)))),
                Action::Unsupported(protocol) => self.unsupported = Some(protocol),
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
        self.changed |= self.adopter.as_ref().is_some_and(|adopter| adopter.lacks_verdicts(&self.host));
        if !self.changed && elapsed.saturating_sub(self.published) < PUBLISH_INTERVAL {
            return;
        }
        let measure = elapsed.saturating_sub(self.measured) >= MEASURE_INTERVAL;
        for (id, group) in self.host.groups() {
            let status = group.status(now);
            self.report_backlog(id);
            if measure && !self.host.directory().is_retired(id) {
                self.meter.status(&status);
            }
            log_changes(self.shared.view(id).as_ref().map(|view| &view.status), &status);
            if id == GroupId::ROOT {
                self.adopter.iter_mut().for_each(|adopter| adopter.on_root_status(&status));
            }
            self.shared.publish(id, status, group.proofs());
        }
        // After the views, so that a reopened ledger is not served with its former replica's proofs.
        self.adopter.iter().for_each(|adopter| adopter.publish_verdicts(&self.host));
        self.close_retired();
        if measure {
            self.meter.network(&self.outbound.network().counters());
            self.measured = elapsed;
        }
        (self.changed, self.published) = (false, elapsed);
        if measure {
            self.report_upgradable();
        }
    }
}

/// Logs the start of an epoch, an abandoned ledger, and the loss of this validator's vote.
fn log_changes(before: Option<&GroupStatus>, now: &GroupStatus) {
    let (group, entry) = (now.group.0, &now.epoch);
    if before.is_some_and(|before| before.epoch.epoch != entry.epoch) {
        let (epoch, members, protocol) = (entry.epoch.0, entry.members.len(), now.protocol);
        tracing::info!(group, epoch, engine = %entry.engine, members, protocol, standing = ?now.standing, "new epoch");
    }
    if now.abandoned.is_some() && before.is_none_or(|before| before.abandoned.is_none()) {
        tracing::error!(
            group,
            "this node may hold sealed blocks that a recovery discarded, so it does not serve this group. Run \
             `witan explain` to see how it returns"
        );
    }
    if now.standing == Standing::Lost && before.is_none_or(|before| before.standing != Standing::Lost) {
        tracing::error!(
            group,
            "this validator's consensus records are gone, or another node has taken its place: it does not vote, because \
             it could contradict its earlier votes. Run `witan explain` to see how it gets its vote back"
        );
    }
}

#[cfg(test)]
mod tests;
