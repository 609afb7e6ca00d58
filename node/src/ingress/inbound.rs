//! From the network to the loop: messages are verified on worker threads. Each validator has its own queue and a fair share of
//! the workers ([`schedule`]), and a link is not read further than its [`LinkRoom`] reaches, so no validator delays another's votes.
//! Gossip, strangers' requests and clients' signatures have workers of their own, at a lower priority. Gossip and requests are
//! dropped when too many wait.

pub(crate) mod fair_order;
mod schedule;

use crate::ingress::batch_queue::Entrance;
use crate::ingress::client_signatures::Load;
use crate::ingress::signatures::Signatures;
use crate::os::priority::{self, give_way};
use crate::remote::Asked;
use crate::remote::Questions;
use crate::runtime::Command;
use crate::wire;
use schedule::{Schedule, Size, Turn};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::thread;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use witan_p2p::{LinkRoom, Misbehaviour, Network, NetworkEvent, Topic};
use witan_replica::{Message, MessageVerifier, Rejection, Sent, Source, VerifiedMessage, verify_together};
use witan_types::{GroupId, NodeId};

/// Bytes that may wait in one queue: all gossip, all requests of strangers, or one validator's frames or requests.
const QUEUE_BYTES: usize = 16 << 20;
/// The minimum charge for a gossip message or a request, however short it is.
const LEAST_BYTES: usize = QUEUE_BYTES / 64;
/// The most events that are judged together: the first waits for the last.
const TOGETHER: usize = 32;
/// With so many bytes nothing more is added to them: a vote does not wait for the transactions of a large block.
const TOGETHER_BYTES: usize = 32 << 10;

/// What judging needs.
#[derive(Clone)]
pub(crate) struct Judge {
    pub(crate) verifiers: Arc<BTreeMap<GroupId, MessageVerifier>>,
    pub(crate) signatures: Arc<Signatures>,
    pub(crate) network: Network,
    pub(crate) validators: Arc<BTreeSet<NodeId>>,
    /// Every group there is, hosted here or not.
    pub(crate) groups: BTreeSet<GroupId>,
    /// Those that this node is a member of.
    pub(crate) own_groups: BTreeSet<GroupId>,
    pub(crate) commands: SyncSender<Command>,
    /// This node's own questions about groups that it does not host.
    pub(crate) questions: Arc<Questions>,
    /// What others ask about the groups that it hosts.
    pub(crate) asked: mpsc::Sender<Asked>,
}

/// What waits for one worker, and room for what is dropped without it.
struct Queue {
    jobs: mpsc::UnboundedSender<Job>,
    room: Arc<Semaphore>,
}

/// An event, and the room that it takes until it is judged.
type Job = (NetworkEvent, Option<OwnedSemaphorePermit>);
/// What was sent, judged by the rules of the group that it is for.
type Verdict = Result<VerifiedMessage, Rejection>;

impl Queue {
    /// `None`, and the event is dropped, if there is no room for it, or if nobody judges any more.
    fn put(&self, event: NetworkEvent) -> Option<()> {
        let room = match event {
            // Their links have bounds of their own, and this node asks for no more answers than it can take.
            NetworkEvent::Connected(_)
            | NetworkEvent::Disconnected(_)
            | NetworkEvent::Frame { .. }
            | NetworkEvent::Response { .. } => None,
            NetworkEvent::Gossip { .. } | NetworkEvent::Request { .. } => {
                // One takes no more than there is, however large it is.
                let bytes = event.size().clamp(LEAST_BYTES, QUEUE_BYTES);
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

/// Starts `workers` threads for small messages, as many for large ones, and the task that hands them the network's events.
pub(crate) fn start(
    judge: &Judge,
    workers: usize,
    load: Entrance<Load>,
    mut events: mpsc::Receiver<NetworkEvent>,
    runtime: &tokio::runtime::Handle,
) -> io::Result<()> {
    let peers = Dispatch(Arc::default());
    for number in 0..workers.max(1) {
        for (size, name) in
            [(Size::Small, format!("judge-{number}")), (Size::Large, format!("judge-large-{number}"))]
        {
            let (judge, schedule) = (judge.clone(), Arc::clone(&peers.0));
            thread::Builder::new().name(name).spawn(move || judge.serve(&schedule, size))?;
        }
    }
    // Whoever asks much keeps no gossip from being passed on.
    let (gossip, requests) = (judge.start("judge-gossip")?, judge.start("judge-strangers")?);
    let (validators, verifiers) = (Arc::clone(&judge.validators), Arc::clone(&judge.verifiers));
    let network = judge.network.clone();
    runtime.spawn(async move {
        while let Some(event) = events.recv().await {
            let is_queued = match event {
                NetworkEvent::Frame { from, bytes, .. } if brings_signatures(&verifiers, &from, &bytes) => {
                    load.offer(Load::Frame { from, bytes })
                }
                NetworkEvent::Gossip { .. } => {
                    let is_queued = gossip.put(event).is_some();
                    if !is_queued {
                        network.count_dropped_gossip();
                    }
                    is_queued
                }
                NetworkEvent::Request { from, .. } if !validators.contains(&from) => {
                    requests.put(event).is_some()
                }
                _ => peers.put(event),
            };
            if !is_queued {
                tracing::debug!("dropped a message: too many wait to be judged");
            }
        }
    });
    Ok(())
}

/// Whether a frame brings transactions whose signatures are to be verified: those of a trusted member need not wait among them.
fn brings_signatures(verifiers: &BTreeMap<GroupId, MessageVerifier>, from: &NodeId, bytes: &[u8]) -> bool {
    let Some((group, message)) = wire::split(bytes) else { return false };
    Message::brings_transactions(message)
        && !verifiers.get(&group).is_some_and(|verifier| verifier.trusts(from))
}

impl Judge {
    /// Verifies the schedule's messages of one size until it closes or the loop is gone.
    fn serve(self, schedule: &Schedule, size: Size) {
        let mut turn = Turn::default();
        while let Some(next) = schedule.next(size, &turn) {
            turn = next;
            // The turn ends only after the loop has its commands, which keeps each peer's order.
            if !self.deliver(std::mem::take(&mut turn.events)) {
                return;
            }
        }
    }

    /// Verifies events and hands them to the loop; false once the loop is gone.
    fn deliver(&self, events: Vec<NetworkEvent>) -> bool {
        self.judge_all(events).all(|command| self.commands.send(command).is_ok())
    }

    /// Starts a low-priority thread with one queue for all senders.
    fn start(&self, name: &str) -> io::Result<Queue> {
        let (sender, jobs) = mpsc::unbounded_channel();
        let judge = self.clone();
        thread::Builder::new().name(name.to_owned()).spawn(move || {
            give_way(priority::SIGNATURES);
            judge.run(jobs);
        })?;
        Ok(Queue { jobs: sender, room: Arc::new(Semaphore::new(QUEUE_BYTES)) })
    }

    fn run(self, mut jobs: mpsc::UnboundedReceiver<Job>) {
        while let Some(first) = jobs.blocking_recv() {
            let (mut bytes, mut waiting) = (first.0.size(), vec![first]);
            while bytes < TOGETHER_BYTES
                && waiting.len() < TOGETHER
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

    /// Judges events that came together, in their order.
    fn judge_all(&self, events: Vec<NetworkEvent>) -> impl Iterator<Item = Command> {
        let verdicts = self.verify_all(&events);
        events.into_iter().zip(verdicts).filter_map(|(event, verdict)| self.judge(event, verdict))
    }

    /// The verdict on what each event brings; none on gossip, nor for a group that is not here.
    fn verify_all(&self, events: &[NetworkEvent]) -> Vec<Option<Verdict>> {
        let sent: Vec<Option<Sent<'_>>> = events.iter().map(|event| self.sent(event)).collect();
        let to_judge: Vec<Sent<'_>> = sent.iter().flatten().copied().collect();
        let mut verdicts = verify_together(self.signatures.as_ref(), &to_judge).into_iter();
        sent.iter().map(|sent| sent.and_then(|_| verdicts.next())).collect()
    }

    fn sent<'a>(&'a self, event: &'a NetworkEvent) -> Option<Sent<'a>> {
        let (NetworkEvent::Frame { from, bytes, .. }
        | NetworkEvent::Request { from, bytes, .. }
        | NetworkEvent::Response { from, result: Ok(bytes), .. }) = event
        else {
            return None;
        };
        let (group, bytes) = wire::split(bytes)?;
        Some(Sent { verifier: self.verifiers.get(&group)?, from: *from, bytes })
    }

    fn judge(&self, event: NetworkEvent, verdict: Option<Verdict>) -> Option<Command> {
        match event {
            NetworkEvent::Connected(node) => Some(Command::PeerUp(node)),
            NetworkEvent::Disconnected(node) => Some(Command::PeerDown(node)),
            NetworkEvent::Frame { from, bytes, room } => self
                .accept(from, &bytes, verdict)
                .map(|message| Command::Message(Source::Node(from), message, room)),
            NetworkEvent::Gossip { topic, from, token, bytes } => {
                let message = self.accept_gossip(topic, from, &bytes)?;
                self.network.pass_on(token);
                // Members pass on what their group tells others, and know it themselves.
                let is_known =
                    matches!(topic, Topic::SealedHeaders(_)) && self.own_groups.contains(&message.group());
                (!is_known).then(|| Command::Message(Source::Gossip(from), message, LinkRoom::default()))
            }
            NetworkEvent::Request { from, token, bytes } if is_question(&bytes) => {
                let bytes = wire::split(&bytes).map(|(_, question)| question.to_vec()).unwrap_or_default();
                if self.asked.try_send(Asked { from, token, bytes }).is_err() {
                    tracing::debug!(%from, "refused a question: too many wait");
                }
                None
            }
            NetworkEvent::Request { from, token, bytes } => {
                self.accept(from, &bytes, verdict).map(|message| Command::Request(from, token, message))
            }
            NetworkEvent::Response { id, result, .. } if id & wire::OWN_QUESTIONS != 0 => {
                self.questions.answered(id, result);
                None
            }
            NetworkEvent::Response { from, id, result } => {
                let message = result.ok().and_then(|bytes| self.accept(from, &bytes, verdict));
                Some(message.map_or(Command::RequestFailed(id), |message| Command::Response(id, message)))
            }
        }
    }

    /// Gossip says nothing of its author: only what proves itself counts, in the topic where it belongs. Everybody judges it before
    /// passing it on, so who brings what is wrong answers for it.
    fn accept_gossip(&self, topic: Topic, from: NodeId, bytes: &[u8]) -> Option<VerifiedMessage> {
        let (group, message) = wire::split(bytes)?;
        let verifier = self.verifiers.get(&group)?;
        let verified = verifier.verify_passed_on(self.signatures.as_ref(), from, message);
        let message = verified.inspect_err(|rejection| self.refuse(from, rejection)).ok()?;
        let fits = match topic {
            Topic::Transactions(about) => about == group && message.is_transactions(),
            Topic::SealedHeaders(about) => about == group && message.is_sealed_header(),
        };
        if !fits {
            self.network.report(from, Misbehaviour::Malformed);
        }
        fits.then_some(message)
    }

    /// What is wrong is held against the sender.
    fn accept(&self, from: NodeId, bytes: &[u8], verdict: Option<Verdict>) -> Option<VerifiedMessage> {
        let Some(verdict) = verdict else {
            self.refuse_group(from, bytes);
            return None;
        };
        verdict.inspect_err(|rejection| self.refuse(from, rejection)).ok()
    }

    pub(crate) fn refuse(&self, from: NodeId, rejection: &Rejection) {
        tracing::debug!(%from, %rejection, "refused a message");
        self.network.report(from, misbehaviour(rejection));
    }

    /// A message for a group that this node does not host: who asks everyone can't know which it does.
    pub(crate) fn refuse_group(&self, from: NodeId, bytes: &[u8]) {
        let is_hosted_elsewhere = wire::split(bytes).is_some_and(|(id, _)| self.groups.contains(&id));
        if !is_hosted_elsewhere {
            self.network.report(from, Misbehaviour::Malformed);
        }
    }
}

fn is_question(bytes: &[u8]) -> bool {
    wire::split(bytes).is_some_and(|(group, _)| group == wire::QUESTIONS)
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
