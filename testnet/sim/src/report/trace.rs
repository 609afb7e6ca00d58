//! The trace of a run: a running hash over all events, and the latest events in full.
//!
//! The hash takes numbers and wire bytes only, never a label or a `Debug` name, so renaming and rewording leave it
//! unchanged.

use crate::engines::Speech;
use crate::world::How;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use witan_replica::{Admission, Message, Timer};
use witan_types::{GroupId, TxId, Wire};

/// The number of events that are kept for a failure report.
const KEPT: usize = 40;

/// An event at a node.
#[derive(Clone, Debug)]
pub(crate) enum Line {
    Message {
        from: usize,
        how: How,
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

impl Line {
    /// Describes the event, with the engine's own names for messages and timers if `speech` gives them.
    fn describe(&self, speech: Option<&dyn Speech>) -> String {
        match (self, speech) {
            (Line::Message { from, how, bytes }, _) => {
                let content =
                    speech.map_or_else(|| format!("{} bytes", bytes.len()), |speech| name(speech, bytes));
                let kind = match how {
                    How::OneWay => "message",
                    How::Gossip => "gossip",
                    How::Request(_) => "request",
                    How::Response(_) => "response",
                };
                format!("{kind} from {from}: {content}")
            }
            (Line::Timer(Timer::Engine(bytes)), Some(speech)) => format!("timer {}", speech.timer(bytes)),
            (Line::Timer(timer), _) => format!("timer {timer:?}"),
            (Line::RecordsDurable(seq), _) => format!("records durable up to {seq}"),
            (Line::BatchesDurable(number), _) => format!("batches durable up to {number}"),
            (Line::LedgerWritten(seq), _) => format!("ledger written up to {seq}"),
            (Line::LedgerDurable(seq), _) => format!("ledger durable up to {seq}"),
            (Line::PeerUp(peer), _) => format!("connected to {peer}"),
            (Line::PeerDown(peer), _) => format!("disconnected from {peer}"),
            (Line::Client(id), _) => format!("a client submits {id}"),
            (Line::Envelope(source, first), _) => {
                format!("envelope from group {source}, starting at {first}")
            }
            (Line::Start, _) => "start".into(),
            (Line::Crash, _) => "crash".into(),
            (Line::RequestFailed, _) => "a request failed".into(),
            (Line::Fault(description), _) => description.clone(),
        }
    }

    /// Returns the hashed form: a code for the kind, two numbers and bytes. Changing a code changes every trace hash.
    fn hashed(&self) -> ([u64; 3], &[u8]) {
        match self {
            Line::Message { from, how, bytes } => {
                let how = match how {
                    How::OneWay => 0,
                    How::Gossip => 1,
                    How::Request(_) => 2,
                    How::Response(_) => 3,
                };
                ([0, *from as u64, how], bytes)
            }
            Line::Timer(Timer::Engine(bytes)) => ([1, 0, 0], bytes),
            Line::Timer(Timer::Heartbeat) => ([1, 1, 0], &[]),
            Line::Timer(Timer::Gather) => ([1, 2, 0], &[]),
            Line::Timer(Timer::Propose) => ([1, 3, 0], &[]),
            Line::Timer(Timer::Revalidate) => ([1, 4, 0], &[]),
            Line::Timer(Timer::Due) => ([1, 5, 0], &[]),
            Line::RecordsDurable(seq) => ([2, *seq, 0], &[]),
            Line::BatchesDurable(number) => ([3, *number, 0], &[]),
            Line::LedgerWritten(seq) => ([4, *seq, 0], &[]),
            Line::LedgerDurable(seq) => ([5, *seq, 0], &[]),
            Line::PeerUp(peer) => ([6, *peer as u64, 0], &[]),
            Line::PeerDown(peer) => ([7, *peer as u64, 0], &[]),
            Line::Client(id) => ([8, 0, 0], id.0.as_bytes()),
            Line::Envelope(source, first) => ([9, u64::from(source.0), *first], &[]),
            Line::Start => ([10, 0, 0], &[]),
            Line::Crash => ([11, 0, 0], &[]),
            Line::RequestFailed => ([12, 0, 0], &[]),
            Line::Fault(_) => ([13, 0, 0], &[]),
        }
    }
}

/// Formats a message, truncated to 160 characters.
fn name(speech: &dyn Speech, bytes: &[u8]) -> String {
    let full = match Message::decode(bytes) {
        Ok(Message::Engine(bytes)) => speech.message(&bytes),
        Ok(message) => format!("{message:?}"),
        Err(error) => format!("{error}"),
    };
    full.chars().take(160).collect()
}

/// An event retained for the failure report.
#[derive(Debug)]
struct Kept {
    at_us: u64,
    node: usize,
    /// `None` for an event that concerns the whole node.
    group: Option<GroupId>,
    line: Line,
}

/// The running hash and the latest events.
#[derive(Debug)]
pub(crate) struct Trace {
    /// The message and timer formatter of each group.
    speeches: BTreeMap<GroupId, &'static dyn Speech>,
    hash: u64,
    newest: VecDeque<Kept>,
}

impl Trace {
    pub(crate) fn new(speeches: BTreeMap<GroupId, &'static dyn Speech>) -> Trace {
        Trace { speeches, hash: 0xcbf2_9ce4_8422_2325, newest: VecDeque::new() }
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
        };
        self.number(code);
        self.number(number);
    }

    /// Records an event that concerns a whole node.
    pub(crate) fn event(&mut self, at_us: u64, node: usize, line: Line) {
        self.take(Kept { at_us, node, group: None, line });
    }

    /// Records an event in one group of a node. The group is hashed and shown only if the run has several.
    pub(crate) fn event_in(&mut self, at_us: u64, node: usize, group: GroupId, line: Line) {
        self.take(Kept { at_us, node, group: Some(group), line });
    }

    fn take(&mut self, kept: Kept) {
        self.number(kept.at_us);
        self.number(kept.node as u64);
        if let Some(group) = self.named(&kept) {
            self.number(u64::from(group.0));
        }
        let (numbers, bytes) = kept.line.hashed();
        numbers.into_iter().for_each(|number| self.number(number));
        self.bytes(bytes);
        if self.newest.len() == KEPT {
            self.newest.pop_front();
        }
        self.newest.push_back(kept);
    }

    /// Returns an event's group, if the run has several.
    fn named(&self, kept: &Kept) -> Option<GroupId> {
        kept.group.filter(|_| self.speeches.len() > 1)
    }

    /// Returns the current hash in hex.
    pub(crate) fn hash(&self) -> String {
        format!("{:016x}", self.hash)
    }

    /// Returns the latest events as text, oldest first.
    pub(crate) fn newest(&self) -> Vec<String> {
        let line = |kept: &Kept| {
            let Kept { at_us, node, group, line } = kept;
            let speech = group.and_then(|group| self.speeches.get(&group).copied());
            let group = self.named(kept).map_or(String::new(), |group| format!("group {group}  "));
            let (ms, us) = (at_us / 1_000, at_us % 1_000);
            format!("{ms:>9}.{us:03} ms  node {node}  {group}{}", line.describe(speech))
        };
        self.newest.iter().map(line).collect()
    }
}
