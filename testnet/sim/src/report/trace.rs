//! The trace of a run: a running hash over all events, and the latest events in full.
//!
//! The hash takes numbers and wire bytes only, never a label or a `Debug` name, so renaming and rewording leave it
//! unchanged.

use crate::engines::EngineAdapter;
use crate::world::Delivery;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use witan_replica::message::split_epoch;
use witan_replica::{Admission, Message, Timer};
use witan_types::{Epoch, GroupId, TxId, Wire};

/// The number of events that are kept for a failure report.
const RETAINED_EVENTS: usize = 40;

/// An event at a node.
#[derive(Clone, Debug)]
pub(crate) enum TraceEvent {
    Message {
        from: usize,
        delivery: Delivery,
        bytes: Arc<[u8]>,
    },
    Timer(Timer),
    RecordsDurable(u64),
    BatchesDurable(u64),
    LedgerWritten(u64),
    LedgerDurable(u64),
    PeerUp(usize),
    PeerDown(usize),
    Client(TxId),
    Envelope(GroupId, u64),
    Start,
    Crash,
    RequestFailed,
    /// A fault's description. Only its time is hashed; its effects show in the events that follow.
    Fault(String),
}

impl TraceEvent {
    /// Describes the event, with the engine's own names for messages and timers if `adapter` gives them.
    fn describe(&self, adapter: Option<&dyn EngineAdapter>) -> String {
        match (self, adapter) {
            (TraceEvent::Message { from, delivery, bytes }, _) => {
                let content =
                    adapter.map_or_else(|| format!("{} bytes", bytes.len()), |adapter| name(adapter, bytes));
                let kind = match delivery {
                    Delivery::OneWay => "message",
                    Delivery::Gossip => "gossip",
                    Delivery::Request(_) => "request",
                    Delivery::Response(_) => "response",
                };
                format!("{kind} from {from}: {content}")
            }
            (TraceEvent::Timer(Timer::Engine(bytes)), Some(adapter)) => {
                format!("timer {}", adapter.timer(bytes))
            }
            (TraceEvent::Timer(timer), _) => format!("timer {timer:?}"),
            (TraceEvent::RecordsDurable(seq), _) => format!("records durable up to {seq}"),
            (TraceEvent::BatchesDurable(number), _) => format!("batches durable up to {number}"),
            (TraceEvent::LedgerWritten(seq), _) => format!("ledger written up to {seq}"),
            (TraceEvent::LedgerDurable(seq), _) => format!("ledger durable up to {seq}"),
            (TraceEvent::PeerUp(peer), _) => format!("connected to {peer}"),
            (TraceEvent::PeerDown(peer), _) => format!("disconnected from {peer}"),
            (TraceEvent::Client(id), _) => format!("a client submits {id}"),
            (TraceEvent::Envelope(source, first), _) => {
                format!("envelope from group {source}, starting at {first}")
            }
            (TraceEvent::Start, _) => "start".into(),
            (TraceEvent::Crash, _) => "crash".into(),
            (TraceEvent::RequestFailed, _) => "a request failed".into(),
            (TraceEvent::Fault(description), _) => description.clone(),
        }
    }

    /// Returns the hashed form: a code for the kind, two numbers and bytes. Changing a code changes every trace hash.
    fn hashed(&self) -> ([u64; 3], &[u8]) {
        match self {
            TraceEvent::Message { from, delivery, bytes } => {
                let delivery = match delivery {
                    Delivery::OneWay => 0,
                    Delivery::Gossip => 1,
                    Delivery::Request(_) => 2,
                    Delivery::Response(_) => 3,
                };
                ([0, *from as u64, delivery], bytes)
            }
            TraceEvent::Timer(Timer::Engine(bytes)) => ([1, 0, 0], bytes),
            TraceEvent::Timer(Timer::Heartbeat) => ([1, 1, 0], &[]),
            TraceEvent::Timer(Timer::Gather) => ([1, 2, 0], &[]),
            TraceEvent::Timer(Timer::Propose) => ([1, 3, 0], &[]),
            TraceEvent::Timer(Timer::Revalidate) => ([1, 4, 0], &[]),
            TraceEvent::Timer(Timer::Due) => ([1, 5, 0], &[]),
            TraceEvent::Timer(Timer::Seal) => ([1, 6, 0], &[]),
            TraceEvent::Timer(Timer::Reads) => ([1, 7, 0], &[]),
            TraceEvent::Timer(Timer::LookAhead) => ([1, 8, 0], &[]),
            TraceEvent::Timer(Timer::Pause) => ([1, 9, 0], &[]),
            TraceEvent::Timer(Timer::Shares) => ([1, 10, 0], &[]),
            TraceEvent::Timer(Timer::Remind) => ([1, 11, 0], &[]),
            TraceEvent::RecordsDurable(seq) => ([2, *seq, 0], &[]),
            TraceEvent::BatchesDurable(number) => ([3, *number, 0], &[]),
            TraceEvent::LedgerWritten(seq) => ([4, *seq, 0], &[]),
            TraceEvent::LedgerDurable(seq) => ([5, *seq, 0], &[]),
            TraceEvent::PeerUp(peer) => ([6, *peer as u64, 0], &[]),
            TraceEvent::PeerDown(peer) => ([7, *peer as u64, 0], &[]),
            TraceEvent::Client(id) => ([8, 0, 0], id.0.as_bytes()),
            TraceEvent::Envelope(source, first) => ([9, u64::from(source.0), *first], &[]),
            TraceEvent::Start => ([10, 0, 0], &[]),
            TraceEvent::Crash => ([11, 0, 0], &[]),
            TraceEvent::RequestFailed => ([12, 0, 0], &[]),
            TraceEvent::Fault(_) => ([13, 0, 0], &[]),
        }
    }
}

/// Formats a message, truncated to 160 characters.
fn name(adapter: &dyn EngineAdapter, bytes: &[u8]) -> String {
    let full = match Message::decode(split_epoch(bytes).1) {
        Ok(Message::Engine(bytes)) => adapter.message(&bytes),
        Ok(message) => format!("{message:?}"),
        Err(error) => format!("{error}"),
    };
    full.chars().take(160).collect()
}

/// An event retained for the failure report.
#[derive(Debug)]
struct Entry {
    at_us: u64,
    node: usize,
    /// `None` for an event that concerns the whole node.
    group: Option<GroupId>,
    line: TraceEvent,
}

/// The running hash and the latest events.
#[derive(Debug)]
pub(crate) struct Trace {
    /// The message and timer formatter of each group.
    adapters: BTreeMap<GroupId, &'static dyn EngineAdapter>,
    /// The formatters of later epochs.
    later: BTreeMap<(GroupId, Epoch), &'static dyn EngineAdapter>,
    hash: u64,
    newest: VecDeque<Entry>,
}

impl Trace {
    pub(crate) fn new(adapters: BTreeMap<GroupId, &'static dyn EngineAdapter>) -> Trace {
        Trace { adapters, later: BTreeMap::new(), hash: 0xcbf2_9ce4_8422_2325, newest: VecDeque::new() }
    }

    /// Sets the formatter for the messages of an epoch.
    pub(crate) fn set_engine(&mut self, group: GroupId, epoch: Epoch, adapter: &'static dyn EngineAdapter) {
        self.later.insert((group, epoch), adapter);
    }

    /// Mixes a number into the hash.
    pub(crate) fn number(&mut self, number: u64) {
        self.hash = (self.hash ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
    }

    /// Mixes the length and then the bytes into the hash, eight at a time.
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word.iter_mut().zip(chunk).for_each(|(to, from)| *to = *from);
            self.number(u64::from_le_bytes(word));
        }
    }

    /// Mixes a transaction's admission result into the hash.
    pub(crate) fn admission(&mut self, admission: &Admission) {
        let (code, number) = match admission {
            Admission::Pending => (0, 0),
            Admission::Started => (1, 0),
            Admission::Final(height) => (2, *height),
            Admission::Expired => (3, 0),
            Admission::ExpiryTooFar(latest_ms) => (4, *latest_ms),
            Admission::Elsewhere => (5, 0),
            Admission::MempoolFull => (6, 0),
            Admission::SignerFull => (7, 0),
            Admission::NotPermitted => (8, 0),
            Admission::QuotaExceeded => (9, 0),
            Admission::NeedsProtocol(version) => (10, u64::from(*version)),
            Admission::LowSpace => (11, 0),
        };
        self.number(code);
        self.number(number);
    }

    /// Records an event that concerns a whole node.
    pub(crate) fn event(&mut self, at_us: u64, node: usize, line: TraceEvent) {
        self.take(Entry { at_us, node, group: None, line });
    }

    /// Records an event in one group of a node. The group is hashed and shown only if the run has several.
    pub(crate) fn event_in(&mut self, at_us: u64, node: usize, group: GroupId, line: TraceEvent) {
        self.take(Entry { at_us, node, group: Some(group), line });
    }

    fn take(&mut self, entry: Entry) {
        self.number(entry.at_us);
        self.number(entry.node as u64);
        if let Some(group) = self.named(&entry) {
            self.number(u64::from(group.0));
        }
        let (numbers, bytes) = entry.line.hashed();
        numbers.into_iter().for_each(|number| self.number(number));
        self.bytes(bytes);
        if self.newest.len() == RETAINED_EVENTS {
            self.newest.pop_front();
        }
        self.newest.push_back(entry);
    }

    /// Returns an event's group, if the run has several.
    fn named(&self, entry: &Entry) -> Option<GroupId> {
        entry.group.filter(|_| self.adapters.len() > 1)
    }

    /// Returns the current hash in hex.
    pub(crate) fn hash(&self) -> String {
        format!("{:016x}", self.hash)
    }

    /// Returns the latest events as text, oldest first.
    pub(crate) fn newest(&self) -> Vec<String> {
        let line = |entry: &Entry| {
            let Entry { at_us, node, group, line } = entry;
            let epoch =
                if let TraceEvent::Message { bytes, .. } = line { split_epoch(bytes).0 } else { Epoch(1) };
            let adapter = group
                .and_then(|group| self.later.get(&(group, epoch)).or(self.adapters.get(&group)).copied());
            let group = self.named(entry).map_or(String::new(), |group| format!("group {group}  "));
            let (ms, us) = (at_us / 1_000, at_us % 1_000);
            format!("{ms:>9}.{us:03} ms  node {node}  {group}{}", line.describe(adapter))
        };
        self.newest.iter().map(line).collect()
    }
}
