//! Batch verification of transaction signatures, from clients and from other validators.
//!
//! It runs on dedicated threads, so votes never queue behind it. Pending signatures are verified as one batch,
//! regardless of group and source.

use crate::ingress::batch_queue::{BatchQueue, Capacity, Lane, Producer};
use crate::ingress::inbound::PeerVerifier;
use crate::ingress::signatures::Signatures;
use crate::os::priority::{self, lower_priority};
use crate::os::shortage::CpuPressure;
use crate::runtime::Command;
use crate::runtime::admission::Pass;
use crate::runtime::submission::{Refused, Routed, Submission, Submitted};
use crate::wire;
use std::collections::BTreeMap;
use std::sync::mpsc::{SyncSender, TrySendError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};
use tokio::sync::Semaphore;
use witan_p2p::LinkRoom;
use witan_replica::{MessageVerifier, ReadMessage, SignatureCache, Source, learn_together, wrong_signatures};
use witan_types::{ChainId, GroupId, IdentifiedTransaction, NodeId, Scheme};

/// The queue capacity for client submissions, and the total for validator frames. Frames beyond a validator's share are
/// dropped; the validator retransmits transactions that it admitted.
const CAPACITY: usize = 1_024;
/// The maximum number of unanswered client transactions: queued, being verified, or waiting for the event loop.
const MAX_UNANSWERED: u16 = 32_768;
/// The minimum frame capacity per validator, however many validators there are.
const MIN_SHARE: usize = 64;
/// The maximum depth to which a batch with invalid signatures is bisected.
const HALVINGS: u32 = 3;
/// The largest transaction that an RPC task verifies itself.
const MAX_LONE_BYTES: usize = 4_096;
/// The time without submissions after which a node counts as quiet.
const QUIET: Duration = Duration::from_millis(1);
/// The approximate size of a simple transaction.
const SMALL_TRANSACTION_BYTES: usize = 256;

/// A queued item that carries transactions.
#[derive(Debug)]
pub(crate) enum Load {
    /// A validator's frame.
    Frame { from: NodeId, bytes: Vec<u8> },
    /// A client's submission.
    List(Submission),
}

/// A decoded [`Load`] whose signatures are not yet verified.
enum Read<'a> {
    Frame { verifier: &'a MessageVerifier, message: Box<ReadMessage> },
    List(Submission),
}

/// The entry point for client submissions.
#[derive(Debug)]
pub(crate) struct ClientVerifier {
    chain: ChainId,
    lists: Producer<Load>,
    room: Arc<Semaphore>,
    signatures: Arc<Signatures>,
    commands: SyncSender<Command>,
    last_submission: Arc<Mutex<Option<Instant>>>,
}

impl ClientVerifier {
    /// Queues transactions for verification; those validly signed for this chain proceed to their groups. Returns
    /// `None` under overload.
    pub(crate) fn submit(
        &self,
        pass: impl Into<Pass>,
        transactions: impl IntoIterator<Item = Routed>,
    ) -> Option<Submitted> {
        let judge_chain = |(group, known): Routed| match known.transaction.chain == self.chain {
            true => Ok((group, known)),
            false => Err(Refused::WrongChain),
        };
        let transactions: Vec<_> = transactions.into_iter().map(judge_chain).collect();
        let count = u16::try_from(transactions.len()).unwrap_or(u16::MAX).clamp(1, MAX_UNANSWERED);
        let room = Arc::clone(&self.room).try_acquire_many_owned(count.into()).ok()?;
        let (submission, submitted) = Submission::new(transactions, Some(room));
        let mut submission = submission.with_origin(pass);
        if self.is_lone(&submission, Instant::now()) {
            submission = drop_invalid(self.signatures.as_ref(), submission);
            match self.commands.try_send(Command::Submit(vec![submission])) {
                // Only a verifier thread may wait for room.
                Err(TrySendError::Full(Command::Submit(mut lists))) => submission = lists.pop()?,
                sent => return sent.ok().map(|()| submitted),
            }
        }
        self.lists.offer(Load::List(submission)).then_some(submitted)
    }

    /// Whether it is one small transaction at a quiet node. Verifying it here then takes less time than waking a verifier.
    /// At a busy node, it would cost a signature check and a message of its own.
    fn is_lone(&self, submission: &Submission, now: Instant) -> bool {
        let previous = self.last_submission.lock().unwrap_or_else(PoisonError::into_inner).replace(now);
        previous.is_none_or(|previous| now.saturating_duration_since(previous) >= QUIET)
            && matches!(submission.transactions.as_slice(), [Ok((_, tx))] if tx.size() <= MAX_LONE_BYTES)
            && self.room.available_permits() + 1 == usize::from(MAX_UNANSWERED)
    }
}

/// Starts the verification threads, and returns the entry points for validator frames and client submissions. A thread
/// exits when no producers remain or the event loop has stopped.
pub(crate) fn start(
    peer_verifier: &PeerVerifier,
    chain: ChainId,
    threads: usize,
) -> io::Result<(Producer<Load>, ClientVerifier)> {
    let share =
        CAPACITY.checked_div(peer_verifier.senders.validators.get().len()).unwrap_or(CAPACITY).max(MIN_SHARE);
    let queue = BatchQueue::new(Capacity { clients: CAPACITY, each_validator: share }, weigh, Load::sender);
    let (frames, lists) = (queue.producer(Lane::Validators), queue.producer(Lane::Clients));
    for number in 0..threads.max(1) {
        let (peer_verifier, queue) = (peer_verifier.clone(), queue.reader());
        thread::Builder::new().name(format!("verify-load-{number}")).spawn(move || {
            lower_priority(priority::SIGNATURES);
            let mut shortage = CpuPressure::default();
            while let Some(taken) = queue.next() {
                if verify_batch(&peer_verifier, &mut shortage, taken).is_none() {
                    return;
                }
            }
        })?;
    }
    let room = Arc::new(Semaphore::new(MAX_UNANSWERED.into()));
    let (signatures, commands) = (Arc::clone(&peer_verifier.signatures), peer_verifier.commands.clone());
    Ok((frames, ClientVerifier { chain, lists, room, signatures, commands, last_submission: Arc::default() }))
}

impl Load {
    fn sender(&self) -> Option<NodeId> {
        match self {
            Load::Frame { from, .. } => Some(*from),
            Load::List(_) => None,
        }
    }
}

/// Estimates an item's weight in small transactions.
fn weigh(load: &Load) -> usize {
    match load {
        Load::Frame { bytes, .. } => bytes.len() / SMALL_TRANSACTION_BYTES + 1,
        Load::List(list) => list.transactions.len(),
    }
}

/// Verifies a batch and passes it to the event loop; `None` once the loop has stopped.
fn verify_batch(
    peer_verifier: &PeerVerifier,
    shortage: &mut CpuPressure,
    (taken, waited): (Vec<Load>, Duration),
) -> Option<()> {
    let verifiers = peer_verifier.senders.verifiers.get();
    let read: Vec<Read<'_>> =
        taken.into_iter().filter_map(|load| read(peer_verifier, &verifiers, load)).collect();
    if shortage.watched(|| learn(peer_verifier.signatures.as_ref(), &read, HALVINGS)) {
        // If the loop's queue is full, a later batch will report the contention.
        drop(peer_verifier.commands.try_send(Command::CpuPressure { waited }));
    }
    let mut lists = Vec::new();
    for read in read {
        match read {
            Read::List(list) => lists.push(drop_invalid(peer_verifier.signatures.as_ref(), list)),
            Read::Frame { verifier, message } => pass_on(peer_verifier, verifier, *message)?,
        }
    }
    if lists.is_empty() { Some(()) } else { peer_verifier.commands.send(Command::Submit(lists)).ok() }
}

/// Batch-verifies signatures into the cache and bisects on failure, so that an invalid signature adds cost for few
/// other senders. Signatures left uncached are verified later with their own frame or submission.
fn learn(signatures: &dyn SignatureCache, read: &[Read<'_>], halvings: u32) {
    let all: Vec<&IdentifiedTransaction> = read.iter().flat_map(Read::to_verify).collect();
    if learn_together(Scheme::Ed25519, signatures, &all) || read.len() <= 2 {
        return;
    }
    if let Some(halvings) = halvings.checked_sub(1) {
        let (one, other) = read.split_at(read.len() / 2);
        learn(signatures, one, halvings);
        learn(signatures, other, halvings);
    }
}

fn read<'a>(
    peer_verifier: &PeerVerifier,
    verifiers: &'a BTreeMap<GroupId, MessageVerifier>,
    load: Load,
) -> Option<Read<'a>> {
    match load {
        Load::List(list) => Some(Read::List(list)),
        Load::Frame { from, bytes } => {
            let (group, message) = wire::split(&bytes)?;
            let Some(verifier) = verifiers.get(&group) else {
                peer_verifier.refuse_group(from, &bytes);
                return None;
            };
            let read =
                verifier.read(from, message).map_err(|rejection| peer_verifier.refuse(from, &rejection));
            Some(Read::Frame { verifier, message: Box::new(read.ok()?) })
        }
    }
}

/// Marks the transactions with invalid signatures as refused. Uncached signatures are verified as one batch.
fn drop_invalid(cache: &dyn SignatureCache, mut list: Submission) -> Submission {
    let wrong = wrong_signatures(Scheme::Ed25519, cache, &accepted_transactions(&list));
    for (place, routed) in list.transactions.iter_mut().filter(|routed| routed.is_ok()).enumerate() {
        if wrong.binary_search(&place).is_ok() {
            *routed = Err(Refused::BadSignature);
        }
    }
    list
}

fn accepted_transactions(list: &Submission) -> Vec<&IdentifiedTransaction> {
    list.transactions.iter().flatten().map(|(_, known)| known).collect()
}

/// Verifies a validator's message and, if valid, passes it to the event loop; `None` once the loop has stopped.
fn pass_on(peer_verifier: &PeerVerifier, verifier: &MessageVerifier, message: ReadMessage) -> Option<()> {
    let from = message.from();
    match verifier.verify_read(peer_verifier.signatures.as_ref(), message) {
        Ok(message) => peer_verifier
            .commands
            .send(Command::Message(Source::Node(from), message, LinkRoom::default()))
            .ok()?,
        Err(rejection) => peer_verifier.refuse(from, &rejection),
    }
    Some(())
}

impl Read<'_> {
    fn to_verify(&self) -> Vec<&IdentifiedTransaction> {
        match self {
            Read::Frame { message, .. } => message.to_verify().iter().collect(),
            Read::List(list) => accepted_transactions(list),
        }
    }
}

#[cfg(test)]
mod tests;
