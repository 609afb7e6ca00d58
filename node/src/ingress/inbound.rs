//! Verification of network messages on worker threads, before they reach the event loop.
//!
//! Each validator has its own queue and a fair share of the workers ([`schedule`]), and [`LinkRoom`] applies per-link
//! backpressure, so no validator delays another's votes. Gossip, requests from non-validators and client signatures
//! have separate low-priority workers. Gossip and requests are dropped under overload.

mod schedule;

use crate::ingress::batch_queue::Producer;
use crate::ingress::client_signatures::Load;
use crate::ingress::signatures::Signatures;
use crate::os::priority::{self, lower_priority};
use crate::remote::IncomingQuery;
use crate::remote::PendingQueries;
use crate::runtime::Command;
use crate::runtime::adopt::Senders;
use crate::state_sync::{ClientInput, Inboxes, PeerRequest};
use crate::wire;
use schedule::Schedule;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::thread;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use witan_p2p::{LinkRoom, Misbehaviour, Network, NetworkEvent, Topic};
use witan_replica::host::inbound::{MAX_BATCH, MAX_BATCH_BYTES, MIN_REQUEST_BYTES, QUEUE_BYTES, Size, Turn};
use witan_replica::{Message, MessageVerifier, Rejection, Sent, Source, VerifiedMessage, verify_together};
use witan_types::{GroupId, NodeId, Wire as _};

/// The context shared by the verification workers.
#[derive(Clone)]
pub(crate) struct PeerVerifier {
    pub(crate) senders: Senders,
    pub(crate) signatures: Arc<Signatures>,
    pub(crate) network: Network,
    /// All groups, hosted or not.
    pub(crate) groups: BTreeSet<GroupId>,
    pub(crate) commands: SyncSender<Command>,
    /// This node's outstanding queries to remote groups.
    pub(crate) queries: Arc<PendingQueries>,
    /// The channel for peers' queries about hosted groups.
    pub(crate) asked: mpsc::Sender<IncomingQuery>,
    pub(crate) state_sync: Inboxes,
}

/// One worker's input queue, with a byte budget for droppable events.
struct Queue {
    jobs: mpsc::UnboundedSender<Job>,
    room: Arc<Semaphore>,
}

/// An event, with the budget that it holds until it is verified.
type Job = (NetworkEvent, Option<OwnedSemaphorePermit>);
/// The result of verifying a message under its group's rules.
type Verdict = Result<VerifiedMessage, Rejection>;

impl Queue {
    /// Enqueues an event. Drops it and returns `None` if the budget is exhausted or the worker has exited.
    fn put(&self, event: NetworkEvent) -> Option<()> {
        let room = match event {
            // Links have their own bounds, and responses are bounded by this node's own requests.
            NetworkEvent::Connected(_)
            | NetworkEvent::Disconnected(_)
            | NetworkEvent::Frame { .. }
            | NetworkEvent::Response { .. } => None,
            NetworkEvent::Gossip { .. } | NetworkEvent::Request { .. } => {
                // Cap the charge, so that an oversized event still fits an empty queue.
                let bytes = event.size().clamp(MIN_REQUEST_BYTES, QUEUE_BYTES);
                let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
                Some(Arc::clone(&self.room).try_acquire_many_owned(bytes).ok()?)
            }
        };
        self.jobs.send((event, room)).ok()
    }
}

/// The dispatching task's handle on the schedule. Dropping it ends the workers.
struct Dispatch(Arc<Schedule>);

impl Dispatch {
    fn put(&self, event: NetworkEvent) -> bool {
        self.0.put(event)
    }
}

impl Drop for Dispatch {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Starts `workers` threads for small messages, as many for large ones, and the task that dispatches network events to
/// them.
pub(crate) fn start(
    peer_verifier: &PeerVerifier,
    workers: usize,
    load: Producer<Load>,
    mut events: mpsc::Receiver<NetworkEvent>,
    runtime: &tokio::runtime::Handle,
) -> io::Result<()> {
    let peers = Dispatch(Arc::default());
    for number in 0..workers.max(1) {
        for (size, name) in
            [(Size::Small, format!("verify-{number}")), (Size::Large, format!("verify-large-{number}"))]
        {
            let (peer_verifier, schedule) = (peer_verifier.clone(), Arc::clone(&peers.0));
            thread::Builder::new().name(name).spawn(move || peer_verifier.serve(&schedule, size))?;
        }
    }
    // Separate workers keep a request flood from delaying gossip.
    let (gossip, requests) =
        (peer_verifier.start("verify-gossip")?, peer_verifier.start("verify-strangers")?);
    let Senders { validators, verifiers, .. } = peer_verifier.senders.clone();
    let network = peer_verifier.network.clone();
    runtime.spawn(async move {
        while let Some(event) = events.recv().await {
            let is_queued = match event {
                NetworkEvent::Frame { from, bytes, .. }
                    if has_signatures(&verifiers.get(), &from, &bytes) =>
                {
                    load.offer(Load::Frame { from, bytes })
                }
                NetworkEvent::Gossip { .. } => {
                    let is_queued = gossip.put(event).is_some();
                    if !is_queued {
                        network.count_dropped_gossip();
                    }
                    is_queued
                }
                NetworkEvent::Request { from, .. } if !validators.get().contains(&from) => {
                    requests.put(event).is_some()
                }
                _ => peers.put(event),
            };
            if !is_queued {
                tracing::debug!("dropped a message: the verification queue is full, or holds a copy");
            }
        }
    });
    Ok(())
}

/// Whether a frame carries transactions whose signatures need verification. Frames from trusted members bypass the
/// signature queue.
fn has_signatures(verifiers: &BTreeMap<GroupId, MessageVerifier>, from: &NodeId, bytes: &[u8]) -> bool {
    let Some((group, message)) = wire::split(bytes) else { return false };
    Message::brings_transactions(message)
        && !verifiers.get(&group).is_some_and(|verifier| verifier.trusts(from))
}

impl PeerVerifier {
    /// Verifies the schedule's messages of one size until it closes or the event loop stops.
    fn serve(self, schedule: &Schedule, size: Size) {
        let mut turn = Turn::default();
        while let Some(next) = schedule.next(size, &turn) {
            turn = next;
            // The turn ends only after its commands are sent, which preserves each peer's message order.
            if !self.deliver(turn.events.drain(..).map(|queued| queued.0).collect()) {
                return;
            }
        }
    }

    /// Verifies events and passes them to the event loop; false once the loop has stopped.
    fn deliver(&self, events: Vec<NetworkEvent>) -> bool {
        self.handle_all(events).all(|command| self.commands.send(command).is_ok())
    }

    /// Starts a low-priority thread with one queue for all senders.
    fn start(&self, name: &str) -> io::Result<Queue> {
        let (sender, jobs) = mpsc::unbounded_channel();
        let peer_verifier = self.clone();
        thread::Builder::new().name(name.to_owned()).spawn(move || {
            lower_priority(priority::SIGNATURES);
            peer_verifier.run(jobs);
        })?;
        Ok(Queue { jobs: sender, room: Arc::new(Semaphore::new(QUEUE_BYTES)) })
    }

    fn run(self, mut jobs: mpsc::UnboundedReceiver<Job>) {
        while let Some(first) = jobs.blocking_recv() {
            let (mut bytes, mut waiting) = (first.0.size(), vec![first]);
            while bytes < MAX_BATCH_BYTES
                && waiting.len() < MAX_BATCH
                && let Ok(next) = jobs.try_recv()
            {
                bytes = bytes.saturating_add(next.0.size());
                waiting.push(next);
            }
            let (events, _rooms): (Vec<_>, Vec<_>) = waiting.into_iter().unzip();
            if !self.deliver(events) {
                return;
            }
        }
    }

    /// Verifies a batch of events and converts them to commands, in order.
    fn handle_all(&self, mut events: Vec<NetworkEvent>) -> impl Iterator<Item = Command> {
        events.retain(|event| match event {
            NetworkEvent::Request { from, bytes, .. } => self.senders.lists(from) || is_recovery(bytes),
            _ => true,
        });
        let events = self.triage(events);
        let verdicts = self.verify_all(&events);
        events.into_iter().zip(verdicts).filter_map(|(event, verdict)| self.to_command(event, verdict))
    }

    /// Removes the frames that no replica needs, and restores those that one needs after all.
    fn triage(&self, events: Vec<NetworkEvent>) -> Vec<NetworkEvent> {
        let (verifiers, mut needed) = (self.senders.verifiers.get(), Vec::with_capacity(events.len()));
        for event in events {
            if let NetworkEvent::Frame { from, bytes, .. } = &event
                && let Some((group, message)) = wire::split(bytes)
                && let Some(verifier) = verifiers.get(&group)
            {
                let triaged = verifier.triage(from, message);
                needed.extend(triaged.released.iter().map(|message| NetworkEvent::Frame {
                    from: *from,
                    bytes: wire::frame(group, message),
                    room: LinkRoom::default(),
                }));
                if !triaged.is_needed {
                    continue;
                }
            }
            needed.push(event);
        }
        needed
    }

    /// Batch-verifies the events' messages. The result is `None` for gossip, for groups that are not hosted, and for
    /// events without a message.
    fn verify_all(&self, events: &[NetworkEvent]) -> Vec<Option<Verdict>> {
        let verifiers = self.senders.verifiers.get();
        let sent: Vec<Option<Sent<'_>>> =
            events.iter().map(|event| PeerVerifier::sent(&verifiers, event)).collect();
        let to_judge: Vec<Sent<'_>> = sent.iter().flatten().copied().collect();
        let mut verdicts = verify_together(self.signatures.as_ref(), &to_judge).into_iter();
        sent.iter().map(|sent| sent.and_then(|_| verdicts.next())).collect()
    }

    fn sent<'a>(
        verifiers: &'a BTreeMap<GroupId, MessageVerifier>,
        event: &'a NetworkEvent,
    ) -> Option<Sent<'a>> {
        let (NetworkEvent::Frame { from, bytes, .. }
        | NetworkEvent::Request { from, bytes, .. }
        | NetworkEvent::Response { from, result: Ok(bytes), .. }) = event
        else {
            return None;
        };
        let (group, bytes) = wire::split(bytes)?;
        Some(Sent { verifier: verifiers.get(&group)?, from: *from, bytes })
    }

    fn to_command(&self, event: NetworkEvent, verdict: Option<Verdict>) -> Option<Command> {
        match event {
            NetworkEvent::Connected(node) => Some(Command::PeerUp(node)),
            NetworkEvent::Disconnected(node) => Some(Command::PeerDown(node)),
            NetworkEvent::Frame { from, bytes, room } => self
                .accept(from, &bytes, verdict)
                .map(|message| Command::Message(Source::Node(from), message, room)),
            NetworkEvent::Gossip { topic, from, token, bytes } => {
                let message = self.accept_gossip(topic, from, &bytes)?;
                // A peer with an older release would ban this node for a transaction that it cannot decode.
                if !message.has_actions() && !message.exceeds_protocol(*self.senders.protocol.get()) {
                    self.network.pass_on(token);
                }
                // Members forward their own group's sealed headers but need not process them.
                let is_known = matches!(topic, Topic::SealedHeaders(_))
                    && self.senders.own_groups.get().contains(&message.group());
                (!is_known).then(|| Command::Message(Source::Gossip(from), message, LinkRoom::default()))
            }
            NetworkEvent::Request { from, token, bytes } if is_for_host(&bytes) => {
                let (group, bytes) = wire::split(&bytes).map(|(group, body)| (group, body.to_vec()))?;
                let is_queued = match group {
                    wire::QUERIES => self.asked.try_send(IncomingQuery { from, token, bytes }).is_ok(),
                    _ => self.state_sync.requests.try_send(PeerRequest(token, bytes)).is_ok(),
                };
                if !is_queued {
                    tracing::debug!(%from, "refused a request: the queue is full");
                }
                None
            }
            NetworkEvent::Request { from, token, bytes } => {
                self.accept(from, &bytes, verdict).map(|message| Command::Request(from, token, message))
            }
            NetworkEvent::Response { id, result, .. } if id & wire::OWN_QUERIES != 0 => {
                self.queries.answered(id, result);
                None
            }
            NetworkEvent::Response { from, id, result } if id & wire::OWN_SYNC_REQUESTS != 0 => {
                // The thread has ended if the node is stopping.
                drop(self.state_sync.responses.send(ClientInput::Response(from, id, result.ok())));
                None
            }
            NetworkEvent::Response { from, id, result } => {
                let message = result.ok().and_then(|bytes| self.accept(from, &bytes, verdict));
                let message =
                    message.filter(|message| !message.is_transactions() || self.senders.lists(&from));
                Some(message.map_or(Command::RequestFailed(id), |message| Command::Response(id, message)))
            }
        }
    }

    /// Verifies gossip. Its author is not authenticated, so it must be self-certifying and in the right topic. Every
    /// node verifies before forwarding, so the forwarding peer is penalized for invalid gossip.
    fn accept_gossip(&self, topic: Topic, from: NodeId, bytes: &[u8]) -> Option<VerifiedMessage> {
        let (group, message) = wire::split(bytes)?;
        let verifiers = self.senders.verifiers.get();
        let verified = verifiers.get(&group)?.verify_passed_on(self.signatures.as_ref(), from, message);
        let message = verified.inspect_err(|rejection| self.refuse(from, rejection)).ok()?;
        if message.is_of_another_epoch() {
            return None;
        }
        let fits = match topic {
            Topic::Transactions(about) => about == group && message.is_transactions(),
            Topic::SealedHeaders(about) => about == group && message.is_sealed_header(),
        };
        if !fits {
            self.network.report(from, Misbehaviour::Malformed);
        }
        fits.then_some(message)
    }

    /// Returns the verified message, or reports the sender's misbehavior.
    fn accept(&self, from: NodeId, bytes: &[u8], verdict: Option<Verdict>) -> Option<VerifiedMessage> {
        let Some(verdict) = verdict else {
            self.refuse_group(from, bytes);
            return None;
        };
        verdict.inspect_err(|rejection| self.refuse(from, rejection)).ok()
    }

    pub(crate) fn refuse(&self, from: NodeId, rejection: &Rejection) {
        tracing::debug!(%from, %rejection, "rejected a message");
        self.network.report(from, misbehaviour(rejection));
    }

    /// Handles a message for a group that is not hosted here. Only an unknown group counts as misbehavior, since a peer
    /// that queries everyone cannot know which groups this node hosts.
    pub(crate) fn refuse_group(&self, from: NodeId, bytes: &[u8]) {
        let is_hosted_elsewhere = wire::split(bytes).is_some_and(|(id, _)| self.groups.contains(&id));
        if !is_hosted_elsewhere {
            self.network.report(from, Misbehaviour::Malformed);
        }
    }
}

/// Whether a request brings a recovery of the root group. An unlisted peer may send one, since it proves itself, reads
/// nothing, and may be what lists that peer.
fn is_recovery(bytes: &[u8]) -> bool {
    wire::split(bytes).is_some_and(|(_, body)| {
        matches!(Message::decode(body), Ok(Message::Recovery(_) | Message::Recovered { .. }))
    })
}

/// Whether a request is for the node as a whole and not for a replica.
fn is_for_host(bytes: &[u8]) -> bool {
    wire::split(bytes).is_some_and(|(group, _)| [wire::QUERIES, wire::STATE_SYNC].contains(&group))
}

fn misbehaviour(rejection: &Rejection) -> Misbehaviour {
    match rejection {
        Rejection::Malformed(_) | Rejection::Transaction(_) => Misbehaviour::Malformed,
        Rejection::WrongChain => Misbehaviour::WrongChain,
        Rejection::NotAValidator => Misbehaviour::Unauthorized,
        Rejection::Engine(_)
        | Rejection::ClientSignature
        | Rejection::Envelope
        | Rejection::Held
        | Rejection::Seal => Misbehaviour::Forged,
    }
}

#[cfg(test)]
pub(crate) mod tests;
