//! The state of a simulated node: one process on one machine, and the groups that it hosts.

use super::check::{Order, WriteAhead};
use super::disk::Disk;
use super::ledger_writer::LedgerWriter;
use super::pipeline::Crash;
use super::random::Random;
use super::world::What;
use std::collections::BTreeMap;
use witan_replica::{Group, MessageVerifier, Stretch, Ticket, Timer};
use witan_types::GroupId;

/// A node's groups, and its process while it is running.
#[derive(Debug)]
pub(super) struct Node {
    /// Incarnation number, incremented by each crash.
    pub(super) life: u64,
    /// Baseline wall-clock error, in milliseconds.
    pub(super) skew_ms: i64,
    pub(super) process: Option<Process>,
    /// Events queued while the process is paused.
    pub(super) stash: Vec<What>,
    pub(super) ledger_writer: LedgerWriter,
    pub(super) stretch: Stretch,
    pub(super) groups: BTreeMap<GroupId, Hosted>,
}

/// The state of a running process that all its groups share.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) started_us: u64,
    /// The connection ID last reported to the groups, by peer.
    pub(super) told: BTreeMap<usize, u64>,
}

/// One group on one node: its state that survives crashes, and its replica while the node is running.
#[derive(Debug)]
pub(super) struct Hosted {
    pub(super) disk: Disk,
    pub(super) write_ahead: WriteAhead,
    pub(super) order: Order,
    pub(super) replica: Option<Replica>,
}

/// A running replica and the host's bookkeeping for it.
#[derive(Debug)]
pub(super) struct Replica {
    pub(super) group: Box<dyn Group>,
    pub(super) verifier: MessageVerifier,
    /// The latest generation of each timer; expirations of older ones are ignored.
    pub(super) timers: BTreeMap<Timer, u64>,
    /// Outstanding requests: the peer's index, by request ID.
    pub(super) requests: BTreeMap<u64, usize>,
    /// Incoming requests that await a reply: the requester's index and its request ID.
    pub(super) questions: BTreeMap<Ticket, (usize, u64)>,
}

impl Replica {
    pub(super) fn new(group: Box<dyn Group>, verifier: MessageVerifier) -> Replica {
        Replica {
            group,
            verifier,
            timers: BTreeMap::new(),
            requests: BTreeMap::new(),
            questions: BTreeMap::new(),
        }
    }
}

impl Node {
    /// Kills the process and discards all state that does not survive on disk.
    pub(super) fn crash(&mut self, planned: Option<Crash>, random: &mut Random) {
        self.process = None;
        self.life += 1;
        self.stash.clear();
        self.ledger_writer = LedgerWriter::default();
        self.stretch = Stretch::default();
        for hosted in self.groups.values_mut() {
            hosted.replica = None;
            let survived = hosted.disk.crash(planned, random);
            hosted.write_ahead.synced(&survived);
        }
    }
}
