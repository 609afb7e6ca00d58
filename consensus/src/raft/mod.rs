//! Raft: a leader, elected for a term, replicates a log of blocks, and an entry commits once a majority holds it.
//!
//! Raft tolerates crashes of fewer than half of the members, and **no Byzantine faults**. Members trust each other and
//! links are authenticated, so messages are not signed.
//!
//! # Sources and differences
//!
//! The engine follows Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (USENIX ATC 2014,
//! extended version), figure 2. From Ongaro's thesis (Stanford 2014) it takes pre-vote (section 9.6), check-quorum
//! (6.2), leadership transfer (3.10) and the leader's parallel disk write (10.2.1). It differs as follows:
//!
//! - An entry is a block. Its index is the height, and its header's tag is the term in which it was first proposed.
//!   Block ids form a hash chain, so equal ids imply equal logs up to that height.
//! - A follower has the host validate an entry before appending it, unless the entry is already committed.
//! - Election timers and heartbeats run only while there is work, so an idle group is quiet.
//! - There are no snapshots or membership changes. An epoch's committee is fixed. In place of a snapshot, a lagging
//!   member fetches *sealed* blocks: those whose execution result a quorum has signed.
//!
//! # Normal case
//!
//! ```text
//! leader     Append     new entries and the commit height; the leader writes its own copy in parallel
//! follower   Appended   sent once the entries are durable
//! leader     Append     the new commit height, once a majority has an entry of this term on disk; needs no reply
//! ```
//!
//! Replication is pipelined. The leader keeps up to [`IN_FLIGHT`] uncommitted blocks, and up to [`MAX_APPENDS`]
//! unacknowledged appends per follower.
//!
//! # Leader election
//!
//! If work is pending and a follower hears no leader for one to two base timeouts, it starts a pre-vote, which changes
//! no persistent state. With a majority of pre-votes it increments its term, votes for itself and requests votes. The
//! timeout backs off after each failed election. A member that has recently heard from a leader grants neither
//! pre-votes nor votes for a later term, so a partitioned member cannot depose a working leader.
//!
//! A new leader proposes a block at once, empty if necessary, which commits the entries left by earlier terms. A leader
//! steps down if no majority responds for two base timeouts (check-quorum). Before a planned shutdown it sends
//! [`Message::HandOver`] to the most up-to-date follower, which campaigns immediately. Members may vote for that
//! follower even if they have recently heard from the leader.
//!
//! # Safety rules
//!
//! The predicates in [`rules`] decide which candidate may get a vote, and which entries may be replaced or committed:
//!
//! - [`rules::may_vote`]: vote once per term, and only for a candidate whose log is at least as up to date as the
//!   voter's ([`rules::is_up_to_date`]).
//! - [`rules::would_vote`]: grant a pre-vote only for a later term and an up-to-date log, and only if no leader is
//!   heard.
//! - [`rules::held_by_quorum`] and [`rules::may_commit`]: commit by counting replicas only for an entry of the leader's
//!   own term. That commits all earlier entries too (section 5.4.2).
//! - [`rules::may_replace`]: never overwrite a committed entry.
//!
//! # Persistence
//!
//! - [`Record::Ballot`] holds the term and the vote in one record, so a crash cannot separate them. It is durable
//!   before a vote is requested or granted, and before a candidate counts its own vote.
//! - [`Record::Entry`] holds a block, and replaces any entries at or above its height. It is durable before a follower
//!   acknowledges it, and before the leader counts its own copy.
//!
//! Appends normally leave without waiting for the leader's fsync ([`Outputs::at_once`]). They do wait once
//! [`IN_FLIGHT`] entries are unsynced, so a leader with a stalled disk falls silent and is replaced.
//!
//! The commit height is not persisted. A restart resets it to the *stable* block: the latest one that is sealed and
//! durable in the local ledger. Records are truncated as blocks become stable.
//!
//! # Catching up
//!
//! A follower rejects an append that does not match its log, and its hint moves the leader back a term at a time. The
//! leader keeps a bounded number of entries below the stable block in memory for slow followers. A follower that needs
//! older ones receives [`Message::Gone`] and sets [`Outputs::behind`], and its host fetches sealed blocks instead.
//!
//! # Files
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | [`Raft`], its step function, roles and recovery |
//! | [`message`] | messages and their stateless verification |
//! | [`state`], `log.rs` | the records that survive a crash; the in-memory log |
//! | `election.rs` | pre-vote, voting and leadership transfer |
//! | `leading.rs`, `following.rs` | the leader's and the follower's side of replication |
//! | `pacemaker.rs` | election and heartbeat timers |
//! | `faults.rs` | mutants of the rules, which the tests must catch |

mod election;
mod faults;
mod following;
mod leading;
mod log;
pub mod message;
mod pacemaker;
pub mod rules;
pub mod state;
mod write_ahead;

pub use faults::PlantedFault;
pub use leading::{IN_FLIGHT, MAX_APPENDS};
pub use message::{Append, AppendResult, Appended, Message, Point, Reply, Request};
pub use pacemaker::Timer;
pub use rules::{Ballot, End, Term};
pub use state::Record;

use crate::engine::{
    CommitNews, Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, To, Verified,
};
use crate::marks::Mark;
use crate::pacing::RateLimit;
use crate::planted::Planted;
use election::Votes;
use faults::SafetyRules;
use following::Incoming;
use leading::Leading;
use log::Log;
use pacemaker::Running;
use state::Recorded;
use std::sync::Arc;
use witan_types::{Block, BlockId, Committee, EngineKind, FaultModel, Height, SealedHeader, ValidatorIndex};

/// The term and vote are written again after this many records. The write-ahead log cannot be truncated past the latest
/// record of the term and vote, so that record must stay recent.
const REWRITE_AFTER: Seq = 8;

/// A member's role in the current term.
#[derive(Clone, Debug)]
enum Role {
    Follower,
    /// Collects pre-votes for the next term.
    PreCandidate(Votes),
    /// Collects votes for the current term.
    Candidate(Votes),
    Leader(Leading),
}

/// One validator's Raft instance in one epoch.
#[derive(Clone, Debug)]
pub struct Raft {
    setup: Setup,
    base: BlockId,
    rules: SafetyRules,
    next_seq: Seq,
    durable: Seq,
    recorded: Recorded,
    log: Log,
    /// The height of the newest block that is durable in the ledger with a quorum-signed execution result.
    stable: Height,
    /// The highest height known to be committed.
    commit: Height,
    /// The highest height that was output as decided, or was durable in the ledger at startup.
    emitted: Height,
    role: Role,
    leader: Option<ValidatorIndex>,
    /// The time of the leader's last append, or of the last vote that this member granted.
    heard: Option<Tick>,
    incoming: Incoming,
    /// The number of consecutive failed elections.
    failures: u64,
    /// The rate limit on [`Message::Gone`].
    gone_limit: RateLimit,
    running: Running,
    pending: bool,
    wanted: Option<crate::engine::Turn>,
    now: Tick,
    out: Outputs<Raft>,
}

impl Engine for Raft {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    const KIND: EngineKind = EngineKind::Raft;
    const VERSION: u16 = 1;
    const FAULTS: FaultModel = FaultModel::Crash;

    fn open(setup: Setup, records: Vec<(Seq, Record)>) -> (Raft, Outputs<Raft>) {
        Raft::start(setup, records, SafetyRules(Planted::none()))
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        message.verify(instance, committee, from)?;
        Ok(Verified::new(from, message))
    }

    fn recorded_block(record: &Record) -> Option<&Arc<Block>> {
        if let Record::Entry(block) = record { Some(block) } else { None }
    }

    fn blocks(message: &Message) -> Vec<&Arc<Block>> {
        message.blocks()
    }

    fn commit_news(message: &Message) -> CommitNews {
        match message {
            Message::Append(append) if append.entries.is_empty() => CommitNews::Notice,
            Message::Append(_) => CommitNews::Included,
            _ => CommitNews::Absent,
        }
    }

    fn step(&mut self, now: Tick, input: Input<Raft>) -> Outputs<Raft> {
        self.now = now;
        match input {
            Input::Message(verified) => {
                let from = verified.from();
                self.on_message(from, verified.into_message());
            }
            Input::Timeout(timer) => self.on_timer(timer),
            Input::Payload(turn, draft) => self.propose(&turn, draft),
            Input::Validated(id, verdict) => self.incoming.on_verdict(id, verdict),
            Input::Durable(seq) => self.on_durable(seq),
            Input::Stable(sealed) => self.on_stable(&sealed),
            Input::Pending(pending) => self.pending = pending,
            Input::Ahead(member) => self.look_for_leader(member),
            Input::Leaving => self.hand_over(),
            Input::Disconnected(_) | Input::View(_) | Input::Collectors(_) | Input::Signed(..) => {}
        }
        self.settle()
    }

    fn mark(&self) -> Option<Mark> {
        Some(self.log.last().height)
    }

    fn status(&self) -> EngineStatus {
        EngineStatus {
            view: self.term(),
            leader: self.leader,
            decided: self.commit,
            certified: self.log.last().height.max(self.commit),
            consecutive_timeouts: u32::try_from(self.failures).unwrap_or(u32::MAX),
            timed_out: Vec::new(),
            timer_running: self.running.is_election_timer_running(),
        }
    }

    fn view_timer(&self) -> Option<Timer> {
        self.running.election_timer()
    }
}

impl Raft {
    /// Like [`Engine::open`], with a mutant that the tests must catch.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: PlantedFault,
    ) -> (Raft, Outputs<Raft>) {
        Raft::start(setup, records, SafetyRules(Planted::one(fault)))
    }

    fn start(setup: Setup, records: Vec<(Seq, Record)>, rules: SafetyRules) -> (Raft, Outputs<Raft>) {
        let base = setup.base.id();
        let mut log = Log::new(&setup.stable, base);
        let newest = records.iter().map(|(seq, _)| *seq).max().unwrap_or(0);
        let recorded = state::restore(&mut log, records);
        let mut engine = Raft {
            base,
            rules,
            next_seq: newest.saturating_add(1),
            durable: newest,
            recorded,
            stable: setup.stable.height,
            commit: setup.stable.height,
            log,
            emitted: setup.durable,
            role: Role::Follower,
            leader: None,
            heard: None,
            incoming: Incoming::default(),
            failures: 0,
            gone_limit: RateLimit::default(),
            running: Running::default(),
            pending: false,
            wanted: None,
            now: Tick::default(),
            out: Outputs::default(),
            setup,
        };
        let outputs = engine.settle();
        (engine, outputs)
    }

    /// Ends a step: appends, commits and replicates as far as possible, sets timers, and returns the outputs.
    fn settle(&mut self) -> Outputs<Raft> {
        self.append_waiting();
        self.advance_commit();
        self.decide();
        self.replicate();
        self.want_payload();
        self.run_timers();
        std::mem::take(&mut self.out)
    }

    fn on_message(&mut self, from: ValidatorIndex, message: Message) {
        match message {
            Message::PreVote(request) => self.on_pre_vote(from, request),
            Message::PreVoteReply(reply) => self.on_pre_vote_reply(from, reply),
            Message::RequestVote(request) => self.on_request_vote(from, request),
            Message::VoteReply(reply) => self.on_vote_reply(from, reply),
            Message::Append(append) => self.on_append(from, append),
            Message::Appended(appended) => self.on_appended(from, appended),
            Message::HandOver(term) => self.on_hand_over(from, term),
            Message::Gone(stable) => {
                // Ask the host to fetch blocks up to this height. The height is only a hint, which the host checks.
                if stable > self.commit {
                    self.out.behind = self.out.behind.max(Some(stable));
                }
            }
        }
    }

    fn term(&self) -> Term {
        self.recorded.ballot.term
    }

    /// If `term` is newer, enters it as a follower with no known leader (figure 2, "All Servers").
    fn enter_term(&mut self, term: Term) {
        if term > self.term() {
            self.record_ballot(Ballot { term, vote: None });
            self.become_follower(None);
        }
    }

    fn become_follower(&mut self, leader: Option<ValidatorIndex>) {
        if !matches!(self.role, Role::Follower) || self.leader != leader {
            self.role = Role::Follower;
            self.leader = leader;
            self.incoming.reset();
            self.wanted = None;
        }
    }

    fn record_ballot(&mut self, ballot: Ballot) {
        self.recorded.ballot = ballot;
        if self.rules.ballot_is_saved() {
            self.recorded.seq = Some(self.write(Record::Ballot(ballot)));
        }
    }

    fn write(&mut self, record: Record) -> Seq {
        let seq = self.next_seq;
        self.next_seq = seq.saturating_add(1);
        self.out.persist.push((seq, record));
        seq
    }

    fn send_to(&mut self, to: ValidatorIndex, message: Message) {
        self.out.send.push((To::One(to), message));
    }

    /// Appends a block to the log, and queues its record for the write-ahead log.
    fn append_entry(&mut self, block: Arc<Block>) {
        // An old record of the term and vote holds back log truncation, so write a new copy. Doing so here is cheap,
        // because the copy shares the entry's fsync.
        if self.recorded.seq.is_some_and(|seq| seq.saturating_add(REWRITE_AFTER) < self.next_seq) {
            self.record_ballot(self.recorded.ballot);
        }
        let seq = if self.rules.entry_is_saved() { self.write(Record::Entry(Arc::clone(&block))) } else { 0 };
        self.log.chain.push(block, seq, ());
    }

    fn on_durable(&mut self, durable: Seq) {
        self.durable = self.durable.max(durable);
        self.count_own_vote();
    }

    /// Outputs the newly committed blocks in height order.
    fn decide(&mut self) {
        let from = self.rules.first_undecided(self.emitted, self.commit);
        let decided = self.log.chain.from(from).take_while(|entry| entry.block.header.height <= self.commit);
        let decided: Vec<Arc<Block>> = decided.map(|entry| Arc::clone(&entry.block)).collect();
        self.emitted = decided.last().map_or(self.emitted, |block| block.header.height);
        self.out.decided.extend(decided);
    }

    fn on_stable(&mut self, sealed: &SealedHeader) {
        let header = &sealed.header;
        let known = self.log.at(header.height).map(|point| point.id);
        let is_behind = header.height <= self.stable;
        if is_behind || (header.height <= self.commit && known != Some(header.id())) {
            return;
        }
        if header.id() != self.base {
            // The other members may have decided this block in a term that this member has not seen. If so, enter that
            // term, which the header stores as its tag.
            self.enter_term(header.tag);
        }
        if !self.log.chain.settle_at(header) {
            self.incoming.reset();
            if matches!(self.role, Role::Leader(_)) {
                // A leader that lacks a committed block has been superseded. It steps down, because its followers'
                // matched heights refer to the discarded log.
                self.become_follower(None);
            }
        }
        self.stable = header.height;
        self.commit = self.commit.max(header.height);
        self.emitted = self.emitted.max(header.height);
        self.truncate();
    }

    /// Lets the host truncate the write-ahead log below the oldest record that a restart needs.
    fn truncate(&mut self) {
        let oldest = self.log.chain.oldest_record(self.stable).unwrap_or(self.next_seq);
        self.out.truncate = self.recorded.seq.into_iter().chain([oldest]).min();
    }
}
