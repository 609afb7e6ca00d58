//! Spans of batches and blocks. The event loop only records times; a separate thread finds the sampled transactions.

use super::{Tracer, root_of, span};
use opentelemetry::KeyValue;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use witan_ledger::records::Record;
use witan_ledger::two_phase::{Answer, AttemptRecord, Message, ThreePhaseMessage};
use witan_ledger::{BlockCommit, Entry, TransactionOutcome, Value};
use witan_replica::host::{Action, LogWrite};
use witan_replica::{LedgerWrite, Notice};
use witan_types::{GroupId, Header, Height, Key, TxId, Wire as _};

/// The number of observations that may wait for the thread. Each can hold a block.
const MAX_OBSERVATIONS: usize = 256;
/// The number of batches, and of blocks, whose spans may be open in a group. The oldest is dropped.
const MAX_OPEN: usize = 256;

enum Observation {
    BatchQueued(u64, Vec<u8>),
    BatchesDurable(u64),
    /// A block, and the start of the step that executed it.
    Executed(Arc<BlockCommit>, SystemTime),
    Sealed(Height),
}

/// The event loop's handle.
pub(crate) struct BlockObserver {
    observations: SyncSender<(GroupId, SystemTime, Observation)>,
    step_started: SystemTime,
}

impl BlockObserver {
    /// Starts the thread, which ends when the handle is dropped.
    pub(crate) fn start(tracer: Tracer) -> std::io::Result<BlockObserver> {
        let (observations, queue) = sync_channel(MAX_OBSERVATIONS);
        std::thread::Builder::new().name("tracing".into()).spawn(move || {
            let mut groups: BTreeMap<GroupId, OpenSpans> = BTreeMap::new();
            for (group, time, observation) in queue {
                groups.entry(group).or_default().observe(&tracer, group, time, observation);
            }
        })?;
        Ok(BlockObserver { observations, step_started: SystemTime::now() })
    }

    pub(crate) fn begin_step(&mut self) {
        self.step_started = SystemTime::now();
    }

    pub(crate) fn on_action<R>(&self, group: GroupId, action: &Action<R>) {
        match action {
            Action::Store(LogWrite { batches, .. }, writes) => {
                for (number, bytes) in batches {
                    self.send(group, Observation::BatchQueued(*number, bytes.clone()));
                }
                for (_, write) in writes {
                    if let LedgerWrite::Block(commit) = write {
                        self.send(group, Observation::Executed(Arc::clone(commit), self.step_started));
                    }
                }
            }
            Action::Notify(Notice::Sealed(sealed)) => {
                self.send(group, Observation::Sealed(sealed.header.height))
            }
            _ => {}
        }
    }

    pub(crate) fn on_batches_durable(&self, group: GroupId, number: u64) {
        self.send(group, Observation::BatchesDurable(number));
    }

    fn send(&self, group: GroupId, observation: Observation) {
        // A full queue costs spans, never consensus time.
        self.observations.try_send((group, SystemTime::now(), observation)).ok();
    }
}

/// What a block did for one transaction.
struct Phase {
    name: &'static str,
    attributes: Vec<KeyValue>,
}

struct OpenBatch {
    number: u64,
    queued: SystemTime,
    transactions: Vec<TxId>,
}

struct OpenBlock {
    header: Header,
    execution: Range<SystemTime>,
    phases: BTreeMap<TxId, Phase>,
}

/// A group's batches that await their fsync and blocks that await their seal, oldest first.
#[derive(Default)]
struct OpenSpans {
    batches: VecDeque<OpenBatch>,
    blocks: VecDeque<OpenBlock>,
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T) {
    if queue.len() >= MAX_OPEN {
        queue.pop_front();
    }
    queue.push_back(item);
}

fn number(key: &'static str, value: impl TryInto<i64>) -> KeyValue {
    KeyValue::new(key, value.try_into().unwrap_or(i64::MAX))
}

impl OpenSpans {
    fn observe(&mut self, tracer: &Tracer, group: GroupId, now: SystemTime, observation: Observation) {
        match observation {
            Observation::BatchQueued(number, bytes) => {
                let all = witan_replica::decode_stored_batch(&bytes).into_iter().flat_map(|(_, list)| list);
                let transactions = all.map(|tx| tx.id()).filter(|id| tracer.samples(id)).collect();
                push_bounded(&mut self.batches, OpenBatch { number, queued: now, transactions });
            }
            Observation::BatchesDurable(durable) => {
                while let Some(batch) = self.batches.pop_front_if(|batch| batch.number <= durable) {
                    for id in &batch.transactions {
                        let attributes = vec![number("witan.group", group.0)];
                        tracer.emit(span(id, "batch", root_of(id), batch.queued..now, attributes));
                    }
                }
            }
            Observation::Executed(commit, started) => {
                let (header, phases) =
                    (commit.block.header.clone(), phases(&commit, |id| tracer.samples(id)));
                push_bounded(&mut self.blocks, OpenBlock { header, execution: started..now, phases });
            }
            Observation::Sealed(height) => {
                while let Some(block) = self.blocks.pop_front_if(|block| block.header.height <= height) {
                    block.emit(tracer, now);
                }
            }
        }
    }
}

impl OpenBlock {
    fn emit(self, tracer: &Tracer, sealed: SystemTime) {
        let OpenBlock { header, execution, phases } = self;
        let block_time = UNIX_EPOCH.checked_add(Duration::from_millis(header.time_ms));
        let proposed = block_time.map_or(execution.start, |time| time.min(execution.start));
        let stages = [
            ("propose", proposed..execution.start),
            ("execute", execution.clone()),
            ("seal", execution.end..sealed),
        ];
        for (id, Phase { name, mut attributes }) in phases {
            attributes.extend([
                number("witan.group", header.group.0),
                number("witan.block.height", header.height),
                number("witan.block.proposer", header.proposer.0),
            ]);
            let phase = span(&id, name, root_of(&id), proposed..sealed, attributes);
            for (name, time) in stages.clone() {
                tracer.emit(span(&id, name, phase.span_context.span_id(), time, Vec::new()));
            }
            tracer.emit(phase);
        }
    }
}

/// The last thing that a block did for each sampled transaction.
fn phases(commit: &BlockCommit, samples: impl Fn(&TxId) -> bool) -> BTreeMap<TxId, Phase> {
    let payload = &commit.block.payload;
    let mut phases = BTreeMap::new();
    for id in payload.transactions().map(|tx| tx.id()).filter(&samples) {
        let record = Record::Coordinator(id).key();
        let has_begun = commit.changes.binary_search_by(|(key, _)| key.cmp(&record)).is_ok();
        phases.insert(
            id,
            Phase { name: if has_begun { "2pc.begin" } else { "defer" }, attributes: Vec::new() },
        );
    }
    let messages = payload.envelopes.iter().flat_map(|envelope| &envelope.contents.messages);
    let messages = messages.filter_map(|bytes| Message::decode(bytes).ok());
    phases.extend(messages.filter_map(phase_of).filter(|(id, _)| samples(id)));
    phases.extend(
        commit
            .changes
            .iter()
            .take_while(|(key, _)| key.is_reserved())
            .filter_map(appeal_of)
            .filter(|(id, _)| samples(id)),
    );
    for receipt in commit.receipts.iter().filter(|receipt| samples(&receipt.id)) {
        let name = if receipt.participants.is_empty() { "commit" } else { "2pc.decide" };
        let is_applied = matches!(receipt.outcome, TransactionOutcome::Applied { .. });
        let attributes = vec![KeyValue::new("witan.tx.applied", is_applied)];
        phases.insert(receipt.id, Phase { name, attributes });
    }
    phases
}

/// An appeal follows from a timer, so only the record that it changes shows it.
fn appeal_of((key, entry): &(Key, Option<Entry>)) -> Option<(TxId, Phase)> {
    let Entry { value, version } = entry.as_ref()?;
    let (Record::Attempt(id), Value::Record(bytes)) = (Record::of(key)?, value) else { return None };
    let record =
        AttemptRecord::decode(bytes).ok().filter(|it| it.has_appealed && it.height == version.height())?;
    Some((
        id,
        Phase {
            name: "3pc.appeal",
            attributes: vec![KeyValue::new("witan.3pc.commit", record.is_precommitted)],
        },
    ))
}

fn three_phase_of(message: ThreePhaseMessage) -> Option<(TxId, Phase)> {
    let (id, name, commits) = match message {
        ThreePhaseMessage::Precommit(case) => (case.id, "3pc.precommit", None),
        ThreePhaseMessage::Acknowledge(case) => (case.id, "3pc.acknowledge", None),
        ThreePhaseMessage::Appeal { attempt, commits } => (attempt.id, "3pc.hear", Some(commits)),
        ThreePhaseMessage::Verdict { attempt, commits } => (attempt.id, "3pc.verdict", Some(commits)),
        _ => return None,
    };
    let attributes = commits.map(|commits| KeyValue::new("witan.3pc.commit", commits)).into_iter().collect();
    Some((id, Phase { name, attributes }))
}

fn phase_of(message: Message) -> Option<(TxId, Phase)> {
    let (id, name, attempt, detail) = match message {
        Message::Prepare { attempt, transaction, .. }
        | Message::RoutedPrepare { attempt, transaction, .. } => {
            (transaction.id(), "2pc.prepare", attempt, None)
        }
        Message::Vote { id, attempt, answer } => {
            let is_yes = matches!(answer, Answer::Yes { .. });
            (id, "2pc.vote", attempt, Some(KeyValue::new("witan.2pc.yes", is_yes)))
        }
        Message::Decision { id, attempt, decision } => {
            (id, "2pc.finish", attempt, Some(KeyValue::new("witan.2pc.decision", format!("{decision:?}"))))
        }
        Message::ThreePhase(message) => return three_phase_of(message),
        _ => return None,
    };
    let attributes = detail.into_iter().chain([number("witan.2pc.attempt", attempt)]).collect();
    Some((id, Phase { name, attributes }))
}
