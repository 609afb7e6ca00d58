//! Raft helpers for the [`Stage`] harness: message filters, elections and log entries.

use super::stage::{Drafts, Letter, Staged};
use super::{MAX_TIMEOUT, base};
use std::sync::Arc;
use witan_consensus::engine::{Engine as _, Input, Outputs, Seq, Setup};
use witan_consensus::raft::{
    Append, AppendResult, Appended, Message, PlantedFault, Point, Raft, Record, Term, Timer,
};
use witan_types::{Block, Header, Height, Payload, ValidatorIndex};

/// A test cluster of Raft members.
pub type Stage = super::stage::Stage<Raft>;

impl Staged for Raft {
    type Fault = PlantedFault;

    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: Option<PlantedFault>,
    ) -> (Raft, Outputs<Raft>) {
        match fault {
            Some(fault) => Raft::open_with_fault(setup, records, fault),
            None => Raft::open(setup, records),
        }
    }

    fn is_greeting(_: &Message) -> bool {
        false
    }
}

impl Letter<Message> {
    /// Whether the message is a pre-vote request or reply.
    pub fn is_pre_vote(&self) -> bool {
        matches!(self.message, Message::PreVote(_) | Message::PreVoteReply(_))
    }

    /// Whether the message is a vote request or reply.
    pub fn is_vote(&self) -> bool {
        matches!(self.message, Message::RequestVote(_) | Message::VoteReply(_))
    }

    /// Whether the message is an append, with or without entries.
    pub fn is_append(&self) -> bool {
        matches!(self.message, Message::Append(_))
    }

    /// Whether the message is an append with entries.
    pub fn has_entries(&self) -> bool {
        matches!(&self.message, Message::Append(append) if !append.entries.is_empty())
    }

    /// Whether the message rejects an append because the logs conflict.
    pub fn is_conflict(&self) -> bool {
        matches!(&self.message, Message::Appended(Appended { result: AppendResult::Conflict(_), .. }))
    }

    /// Whether the message acknowledges that the follower's log matches the leader's up to `height`.
    pub fn is_matched(&self, height: Height) -> bool {
        matches!(&self.message, Message::Appended(it) if it.result == AppendResult::Matched(height))
    }

    /// Whether the message is part of log replication: an append, its reply, or `Gone`.
    pub fn is_replication(&self) -> bool {
        matches!(self.message, Message::Append(_) | Message::Appended(_) | Message::Gone(_))
    }
}

impl Stage {
    /// Creates a cluster whose leaders propose only when the test calls `draft`.
    pub fn raft(size: usize, fault: Option<PlantedFault>) -> Stage {
        let mut stage = Stage::new(size, fault);
        stage.drafts = Drafts::WhenTold;
        stage
    }

    /// Whether a member leads.
    pub fn leads(&self, member: usize) -> bool {
        self.status(member).leader == Some(self.setup(member).me)
    }

    /// The term a member is in.
    pub fn term(&self, member: usize) -> Term {
        self.status(member).view
    }

    /// Drops all messages in flight, then fires a member's timers until it sends pre-vote requests.
    pub fn start_pre_vote(&mut self, member: usize) {
        self.lose(|_| true);
        for _ in 0..10 {
            if self.pool.iter().any(|letter| letter.from == member && letter.is_pre_vote()) {
                return;
            }
            self.now += MAX_TIMEOUT * 2;
            self.fire_timers(member);
        }
        panic!("{member} never asks for votes");
    }

    /// Runs up to three elections for `member` among `voters`, and returns whether it won. The winner's first appends
    /// stay in flight.
    pub fn elect(&mut self, member: usize, voters: &[usize]) -> bool {
        let members: Vec<usize> = voters.iter().copied().chain([member]).collect();
        for _ in 0..3 {
            self.start_pre_vote(member);
            self.deliver(|letter| {
                (letter.is_pre_vote() || letter.is_vote())
                    && letter.is_between(&members)
                    && (letter.from == member || letter.to == member)
            });
            self.lose(|letter| letter.from != member || !letter.is_append());
            if self.leads(member) {
                return true;
            }
        }
        false
    }

    /// Fires a leader's heartbeat timer.
    pub fn heartbeat(&mut self, member: usize) {
        let term = self.term(member);
        self.feed(member, Input::Timeout(Timer::Heartbeat(term)));
    }

    /// Delivers replication messages among `members` until none remain, and drops all messages to or from others.
    pub fn replicate(&mut self, members: &[usize]) {
        self.deliver(|letter| letter.is_replication() && letter.is_between(members));
        self.lose(|letter| !letter.is_between(members));
    }

    /// Makes `leader` propose a block, and replicates it among `members`.
    pub fn append(&mut self, leader: usize, members: &[usize]) {
        self.draft(leader);
        self.replicate(members);
    }

    /// The height of the last entry in a member's log.
    pub fn end(&self, member: usize) -> Height {
        self.status(member).certified
    }

    /// The log on a member's disk. A later record replaces the entries at and above its height.
    pub fn entries(&self, member: usize) -> Vec<Arc<Block>> {
        let mut entries: Vec<Arc<Block>> = Vec::new();
        for (_, record) in self.disk(member) {
            if let Record::Entry(block) = record {
                entries.retain(|held| held.header.height < block.header.height);
                entries.push(Arc::clone(block));
            }
        }
        entries
    }
}

/// Builds a chain of entries that extends `parent`, with one entry for each element of `terms`.
pub fn entries(setup: &Setup, parent: &Header, terms: &[Term]) -> Vec<Arc<Block>> {
    let mut parent = parent.clone();
    let mut entries = Vec::new();
    for term in terms {
        let payload = Payload::default();
        let header = Header {
            chain: setup.instance.chain,
            group: setup.instance.group,
            epoch: setup.instance.epoch,
            height: parent.height + 1,
            tag: *term,
            parent: parent.id(),
            proposer: ValidatorIndex(0),
            time_ms: parent.time_ms + 1,
            payload_root: payload.root(),
        };
        parent = header.clone();
        entries.push(Arc::new(Block { header, payload }));
    }
    entries
}

/// The log position of the base block, which precedes the epoch's first entry.
pub fn root() -> Point {
    Point { height: base().height, term: 0, id: base().id() }
}

/// The log position of an entry.
pub fn point(block: &Block) -> Point {
    Point { height: block.header.height, term: block.header.tag, id: block.id() }
}

/// An append message from the leader of `term`.
pub fn append(term: Term, prev: Point, entries: &[Arc<Block>], commit: Height) -> Message {
    Message::Append(Append { term, prev, entries: entries.to_vec(), commit })
}
