//! HotStuff: Jolteon's two-chain BFT protocol with timeout certificates, broadcast votes and order votes.
//!
//! A committee of n members tolerates f = floor((n - 1) / 3) Byzantine ones.
//!
//! # Sources and differences
//!
//! The engine follows Gelashvili et al., "Jolteon and Ditto: Network-Adaptive Efficient Consensus with Asynchronous
//! Fallback" (FC 2022), figure 2, which builds on Yin et al., "HotStuff" (PODC 2019). It differs from Jolteon as
//! follows:
//!
//! - Votes are broadcast, so every member forms certificates itself, at the cost of a quadratic number of messages.
//!   In a large group, the round's leader and the next one [collect](crate::fanout) them instead.
//! - Order votes, from AIP-89 of the Aptos project, finalize a block without waiting for the next one.
//! - Leader rotation skips members that keep failing, an idea from DiemBFT v4 ("State Machine Replication in the Diem
//!   Blockchain", 2021, section 4.4).
//! - Round timers run only while there is work, so an idle group is quiet.
//!
//! # Normal case
//!
//! ```text
//! leader of round r   proposal    a block that extends the highest certified block
//! every member        vote        a quorum forms a quorum certificate (QC), which starts round r + 1
//! every member        order vote  a quorum forms an order certificate: the block and its ancestors are final
//! ```
//!
//! A member votes once it holds the parent and the host has validated the block. The next leader can propose as soon as
//! it has the QC, so its round overlaps the order votes. Order votes are only a fast path: the two-chain rule also
//! finalizes a block when its child is certified in the very next round.
//!
//! # Leader change
//!
//! Leaders rotate every round. When its round timer fires, a member stops voting in the round and broadcasts a
//! [`Timeout`] with its highest QC. It also does so on seeing f + 1 timeouts for the round. A quorum of timeouts forms
//! a [`TimeoutCertificate`] (TC), which starts the next round and carries the highest of those QCs to the next leader.
//! Only a QC or a TC advances the round. The timer backs off over consecutive failed rounds.
//!
//! [`leader_of`] skips members that proposed none of the last 2n blocks, unless there are more than f such members. It
//! reads only the chain that a proposal extends, so all members that hold the parent agree on the leader. A skipped
//! member still leads one in [`TRIAL_TURNS`] of its turns, so it can rejoin the rotation. Leaders that failed their
//! last turn or are much slower than their peers get a shorter timeout. Safety depends on none of these policies.
//!
//! # Safety rules
//!
//! The predicates in [`rules`] decide what may be signed and what is final:
//!
//! - [`rules::may_vote`]: vote at most once per round, and only if the parent's QC is from the previous round, or is at
//!   least as high as the highest QC in the previous round's TC.
//! - [`rules::may_order_vote`]: cast no order vote for a round after timing out in that round or a later one.
//! - [`rules::may_time_out`]: time out only in a round entered by certificate, and never report a QC below the lock.
//! - [`rules::is_final`]: a certified block finalizes its parent if their rounds are consecutive.
//!
//! [`rules::after_vote`], [`rules::after_order_vote`] and [`rules::after_timeout`] update [`rules::Promises`]: the last
//! voted round, the lock and the highest timeout round. Conflicting signatures are reported as equivocation evidence.
//!
//! # Persistence
//!
//! A step that signs a proposal, vote, order vote or timeout writes the whole [`SafetyState`] as one
//! [`Record::Safety`]. A block is written as a [`Record::Block`] before the member proposes it or votes for it. The
//! host sends the message only when these records are durable, and only then does the member count its own vote. After
//! a restart, the member resends its messages of the current round. Records are truncated as blocks become stable
//! (durable in the local ledger, and *sealed*: a quorum has signed their execution result).
//!
//! # Catching up
//!
//! A member broadcasts [`Hello`] at startup, and peers that are ahead reply with [`Certificates`]. Stale votes and
//! timeouts get the same reply, and a round's messages are retransmitted while it lasts. Missing blocks are fetched by
//! id from the members that certified them ([`crate::fetch`]). If peers have already truncated those blocks, the engine
//! sets [`Outputs::behind`], and the host fetches sealed blocks instead.
//!
//! # Files
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | [`HotStuff`], its step function, recovery and finalization |
//! | [`message`], [`certificate`] | messages, certificates and their stateless verification |
//! | [`state`] | the records that survive a crash |
//! | `voting.rs`, `tally.rs` | proposing, voting and timing out; counting votes and detecting equivocation |
//! | `pacemaker.rs` | round and retransmission timers |
//! | `reputation.rs`, `slow_leaders.rs` | leader selection; shorter timeouts for slow leaders |
//! | `collection.rs` | the recipients of votes and certificates, and which votes are still needed |
//! | `signing.rs` | statements that wait for a remote signer |
//! | `sync.rs` | catching up and retransmission |
//! | `faults.rs` | mutants of the rules, which the tests must catch |

pub mod certificate;
mod collection;
mod faults;
pub mod message;
mod pacemaker;
mod reputation;
pub mod rules;
mod signing;
mod slow_leaders;
pub mod state;
mod sync;
mod tally;
mod voting;
mod write_ahead;

pub use certificate::{Kind, OrderCertificate, QuorumCertificate, Round, TimeoutCertificate};
pub use faults::PlantedFault;
pub use message::{Certificates, Hello, Message, Proposal, Timeout, Vote};
pub use pacemaker::Timer;
pub use reputation::{TRIAL_TURNS, candidates, home_of, leader_of, skipped};
pub use state::{Record, SafetyState};
pub use tally::ROUND_WINDOW;

use crate::blanks::Blanks;
use crate::engine::{
    Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, To, Unsigned, Verdict,
    Verified,
};
use crate::fanout::{Backoff, Fanout};
use crate::marks::Mark;
use crate::pacing::Doubts;
use crate::planted::Planted;
use crate::statement::{Settled, Statement};
use crate::tree::{Kept, Place, Tree};
use crate::verify::Accused;
use faults::{SafetyRules, Verifier};
use pacemaker::RunningTimers;
use reputation::ProposerHistory;
use rules::Link;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use sync::Sync;
use tally::{Timeouts, Votes};
use witan_types::{
    Block, BlockId, Committee, EngineKind, FaultModel, Height, SealedHeader, Signature, Signed,
    ValidatorIndex,
};

/// A proposal for the current round, buffered until the round ends.
#[derive(Clone, Debug)]
struct BufferedProposal {
    from: ValidatorIndex,
    id: BlockId,
    proposal: Proposal,
    validation_requested: bool,
    verdict: Option<Verdict>,
}

/// One validator's HotStuff instance in one epoch.
#[derive(Clone, Debug)]
pub struct HotStuff {
    setup: Setup,
    base: BlockId,
    rules: SafetyRules,
    /// The voting state that must survive a crash. `saved` is the sequence number of the latest log record that holds
    /// this state. `unsaved` is set when the current step must write a new record.
    state: SafetyState,
    unsaved: bool,
    saved: Option<Seq>,
    next_seq: Seq,
    /// This member's own messages, each with the log record that must be durable before the message is counted.
    own: VecDeque<(Seq, Message)>,
    /// The messages signed in this step. They move to `own` when the safety record is written at the end of the step.
    own_unsaved: Vec<Message>,
    blanks: Blanks<Kind>,
    tree: Tree,
    history: ProposerHistory,
    decided: Place,
    /// The height up to which the host has all decided blocks. The engine has output each of them, unless the block was
    /// already durable in the ledger at startup.
    emitted: Height,
    entered: Round,
    /// The current round's proposals, at most one from each possible leader. Several are kept because the actual leader
    /// can be determined only once a proposal's parent block has arrived.
    held: Vec<BufferedProposal>,
    votes: Votes,
    order_votes: Votes,
    timeouts: Timeouts,
    /// The first proposal seen per round and author within the round window, kept to detect equivocation.
    proposals: BTreeMap<(Round, ValidatorIndex), (BlockId, Signed)>,
    accused: Accused,
    doubts: Doubts,
    fanout: Fanout,
    backoff: Backoff,
    slow_leaders: slow_leaders::SlowLeaders,
    sync: Sync,
    running: RunningTimers,
    pending: bool,
    wanted: Option<crate::engine::Turn>,
    now: Tick,
    out: Outputs<HotStuff>,
}

impl Engine for HotStuff {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    const KIND: EngineKind = EngineKind::HotStuff;
    const VERSION: u16 = 1;
    const FAULTS: FaultModel = FaultModel::Byzantine;

    fn open(setup: Setup, records: Vec<(Seq, Record)>) -> (HotStuff, Outputs<HotStuff>) {
        HotStuff::start(setup, records, SafetyRules(Planted::none()))
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        HotStuff::check(Verifier { instance, committee, rules: SafetyRules(Planted::none()) }, from, message)
    }

    fn recorded_block(record: &Record) -> Option<&Arc<Block>> {
        if let Record::Block(block) = record { Some(block) } else { None }
    }

    fn blocks(message: &Message) -> Vec<&Arc<Block>> {
        message.blocks()
    }

    fn statement(bytes: &[u8]) -> Option<Statement> {
        collection::statement(bytes)
    }

    fn settled(&self) -> Settled {
        collection::settled(&self.state)
    }

    fn step(&mut self, now: Tick, input: Input<HotStuff>) -> Outputs<HotStuff> {
        self.now = now;
        match input {
            Input::Message(verified) => {
                let from = verified.from();
                self.on_message(from, verified.into_message());
            }
            Input::Timeout(timer) => self.on_timer(timer),
            Input::Payload(turn, draft) => self.propose(&turn, draft),
            Input::Validated(id, verdict) => {
                if let Some(held) = self.held.iter_mut().find(|held| held.id == id) {
                    held.verdict = Some(verdict);
                }
            }
            Input::Durable(seq) => self.on_durable(seq),
            Input::Stable(sealed) => self.on_stable(&sealed),
            Input::Pending(pending) => self.pending = pending,
            Input::Ahead(member) => self.request_catch_up(To::One(member)),
            Input::Leaving => {} // No handover is needed: leaders rotate every round.
            Input::Collectors(collectors) => {
                for member in self.fanout.set_collectors(collectors) {
                    self.resend(To::One(member));
                }
            }
            Input::Signed(statement, signature) => self.on_signed(&statement, signature),
            Input::Disconnected(_) | Input::View(_) => {}
        }
        self.settle()
    }

    fn unsigned(&self) -> Vec<Unsigned> {
        self.blanks.list()
    }

    fn mark(&self) -> Option<Mark> {
        Some(self.state.promises.one_chain_round)
    }

    fn status(&self) -> EngineStatus {
        let round = self.state.round();
        EngineStatus {
            view: round,
            leader: Some(self.leader(round)),
            decided: self.decided.height,
            certified: self
                .tree
                .place(self.state.high_qc.block)
                .map_or(self.decided.height, |place| place.height),
            consecutive_timeouts: u32::try_from(self.state.consecutive_timeouts()).unwrap_or(u32::MAX),
            timed_out: self.timeouts.authors(round),
            timer_running: self.running.round == Some(round),
        }
    }

    fn view_timer(&self) -> Option<Timer> {
        let round = self.state.round();
        (self.running.round == Some(round)).then_some(Timer::Round(round))
    }
}

impl HotStuff {
    /// Like [`Engine::open`], but enables a deliberate bug for mutation tests.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: PlantedFault,
    ) -> (HotStuff, Outputs<HotStuff>) {
        HotStuff::start(setup, records, SafetyRules(Planted::one(fault)))
    }

    /// Like [`Engine::verify`], but enables a deliberate bug for mutation tests.
    ///
    /// # Errors
    /// The same as [`Engine::verify`].
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn verify_with_fault(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
        fault: PlantedFault,
    ) -> Result<Verified<Message>, Rejected> {
        HotStuff::check(
            Verifier { instance, committee, rules: SafetyRules(Planted::one(fault)) },
            from,
            message,
        )
    }

    fn check(
        verifier: Verifier<'_>,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        message.verify(&verifier, from)?;
        Ok(Verified::new(from, message))
    }

    fn start(setup: Setup, records: Vec<(Seq, Record)>, rules: SafetyRules) -> (HotStuff, Outputs<HotStuff>) {
        let base = setup.base.id();
        let tree = Tree::new(&setup.stable, base);
        let decided = tree.root();
        let history = ProposerHistory::new(&setup.committee, &setup.proposers);
        let mut engine = HotStuff {
            base,
            rules,
            state: SafetyState::of_base(base),
            unsaved: false,
            saved: None,
            next_seq: records.iter().map(|(seq, _)| seq.saturating_add(1)).max().unwrap_or(1),
            own: VecDeque::new(),
            blanks: Blanks::default(),
            own_unsaved: Vec::new(),
            tree,
            history,
            decided,
            emitted: setup.durable,
            entered: 0,
            held: Vec::new(),
            votes: Votes::default(),
            order_votes: Votes::default(),
            timeouts: Timeouts::default(),
            proposals: BTreeMap::new(),
            accused: Accused::default(),
            doubts: Doubts::default(),
            fanout: Fanout::new(&setup.committee, setup.me),
            backoff: Backoff::default(),
            slow_leaders: slow_leaders::SlowLeaders::default(),
            sync: Sync::default(),
            running: RunningTimers::default(),
            pending: false,
            wanted: None,
            now: Tick::default(),
            out: Outputs::default(),
            setup,
        };
        engine.restore(records);
        engine.request_catch_up(To::All);
        engine.resend(To::All);
        let outputs = engine.settle();
        (engine, outputs)
    }

    /// Replays the consensus log. The restored votes and timeout are already durable, so they are counted at once.
    fn restore(&mut self, records: Vec<(Seq, Record)>) {
        for (seq, record) in records {
            match record {
                Record::Safety(state) => {
                    self.state = self.rules.restored_state(*state);
                    self.saved = Some(seq);
                }
                Record::Block(block) => self.sync.fetching.adopt(block.id(), Kept { block, seq: Some(seq) }),
            }
        }
        let SafetyState { last_vote, last_order_vote, last_timeout, .. } = self.state.clone();
        self.restore_blanks();
        self.attach();
        let own = [
            last_vote.map(Message::Vote),
            last_order_vote.map(Message::OrderVote),
            last_timeout.map(Message::Timeout),
        ];
        own.into_iter().flatten().for_each(|message| self.count_own(message));
    }

    /// Ends a step: takes every action that the new state enables, and returns the accumulated outputs.
    fn settle(&mut self) -> Outputs<HotStuff> {
        self.attach();
        self.enter_round();
        self.advance_decided();
        self.consider_proposals();
        self.try_order_vote();
        self.fetch_missing();
        self.want_payload();
        self.run_timers();
        self.save();
        self.withhold_blanks();
        std::mem::take(&mut self.out)
    }

    fn on_message(&mut self, from: ValidatorIndex, message: Message) {
        self.doubts.heard(from);
        match message {
            Message::Proposal(proposal) => self.on_proposal(from, proposal),
            Message::Vote(vote) => self.on_vote(from, &vote),
            Message::OrderVote(vote) => self.on_order_vote(from, &vote),
            Message::Timeout(timeout) => self.on_timeout(from, &timeout),
            Message::Certificates(certificates) => self.on_certificates(certificates),
            Message::Hello(hello) => self.on_hello(from, hello),
            Message::Fetch(fetch) => self.on_fetch(from, fetch),
            Message::Blocks(blocks) => self.sync.fetching.take(blocks),
            Message::Gone(height) => self.on_gone(height),
        }
    }

    /// Returns false for a round-0 QC that names any block other than the epoch's base block. A round-0 QC has no
    /// signatures, so anyone could forge it. `verify` cannot make this check, because it does not know the base block.
    fn matches_base(&self, qc: &QuorumCertificate) -> bool {
        qc.round != 0 || qc.block == self.base
    }

    fn on_qc(&mut self, qc: QuorumCertificate) {
        if qc.round > self.state.high_qc.round {
            self.state.high_qc = qc;
        }
    }

    /// Adopts a TC and the QC inside it, so that a member that enters a round by TC also learns which block to extend.
    fn on_tc(&mut self, tc: TimeoutCertificate) {
        if self.rules.learns_highest() {
            self.on_qc(tc.high_qc.clone());
        }
        if tc.round >= self.state.round() {
            self.state.high_tc = Some(tc);
        }
    }

    fn on_order_certificate(&mut self, order: OrderCertificate) {
        if order.round > self.state.order.as_ref().map_or(0, |known| known.round) {
            self.state.order = Some(order);
        }
    }

    fn on_certificates(&mut self, certificates: Certificates) {
        let Certificates { high_qc, tc, order } = certificates;
        let tc_matches_base = tc.as_ref().is_none_or(|tc| self.matches_base(&tc.high_qc));
        if self.matches_base(&high_qc) && tc_matches_base {
            self.on_qc(high_qc);
            if let Some(tc) = tc {
                self.on_tc(tc);
            }
            if let Some(order) = order {
                self.on_order_certificate(order);
            }
        }
    }

    /// If the round has advanced, records how the previous leader performed and discards the state of old rounds.
    fn enter_round(&mut self) {
        let round = self.state.round();
        if round != self.entered {
            self.entered = round;
            self.backoff.on_progress();
            match self.state.opening_tc() {
                Some(tc) => self.doubts.failed(self.leader(tc.round)),
                None => {
                    let certified = self.tree.place(self.state.high_qc.block);
                    if let Some(block) = certified {
                        self.doubts.succeeded(block.proposer);
                        self.record_pace(block.tag, block.proposer);
                    }
                }
            }
            self.held.retain(|held| held.proposal.round() == round);
            self.wanted = None;
            let oldest = round.saturating_sub(ROUND_WINDOW);
            self.votes.forget_before(oldest);
            self.order_votes.forget_before(oldest);
            self.timeouts.forget_before(oldest);
            self.proposals = self.proposals.split_off(&(oldest, ValidatorIndex(0)));
        }
    }

    /// Decides the blocks that have become final. A block is final if it has an order certificate (Aptos AIP-89), or if
    /// its child was certified in the very next round (the two-chain rule).
    fn advance_decided(&mut self) {
        if let Some(order) = self.state.order.as_ref().filter(|order| order.round > self.decided.tag) {
            self.decide(order.block);
        }
        let certified = self.tree.path_down(self.state.high_qc.block, self.decided.height);
        let newest_final = certified.iter().find_map(|child| {
            let parent = self.tree.place(child.parent)?;
            self.rules.is_final(&Link::of(&parent), &Link::of(child)).then_some(parent.id)
        });
        if let Some(id) = newest_final {
            self.decide(id);
        }
    }

    /// Emits a final block and its ancestors as decided, oldest first and each only once.
    fn decide(&mut self, id: BlockId) {
        let path = self.tree.path_down(id, self.decided.height);
        let (Some(newest), Some(oldest)) = (path.first(), path.last()) else { return };
        if oldest.parent != self.decided.id {
            return; // Conflicting final blocks: more than f members are Byzantine, and the engine cannot recover.
        }
        for place in self.rules.blocks_to_emit(&path, self.decided, self.emitted) {
            self.out.decided.extend(self.tree.get(place.id).map(|kept| Arc::clone(&kept.block)));
        }
        self.decided = *newest;
        self.emitted = self.emitted.max(newest.height);
    }

    fn on_stable(&mut self, sealed: &SealedHeader) {
        let (header, id) = (&sealed.header, sealed.header.id());
        let is_ahead = header.height > self.decided.height;
        if header.height <= self.tree.root().height || (!is_ahead && self.tree.place(id).is_none()) {
            return;
        }
        self.history.push(header, self.tree.root().id);
        self.tree.reroot(header, id);
        if is_ahead {
            self.decided = self.tree.root();
            self.emitted = self.emitted.max(header.height);
        }
        self.attach();
        let oldest_block =
            [self.tree.oldest_record(), self.sync.fetching.oldest_record()].into_iter().flatten().min();
        self.out.truncate = self.saved.map(|saved| oldest_block.map_or(saved, |oldest| oldest.min(saved)));
    }

    /// Sends a message that this member has just signed, and schedules a write of the safety state. The member
    /// processes its own copy of the message only once that write is durable.
    fn persist_and_send(&mut self, kind: Kind, message: Message) {
        self.queue_for_signer(kind);
        self.send_signed(&message);
        if self.rules.is_saved(&message) {
            self.unsaved = true;
            self.own_unsaved.push(message);
        } else {
            self.on_message(self.setup.me, message);
        }
    }

    fn write(&mut self, record: Record) -> Seq {
        let seq = self.next_seq;
        self.next_seq = seq.saturating_add(1);
        self.out.persist.push((seq, record));
        seq
    }

    /// Writes a block from the tree to the log, unless it is already logged.
    fn persist_block(&mut self, id: BlockId) {
        if let Some(block) =
            self.tree.get(id).filter(|kept| kept.seq.is_none()).map(|kept| Arc::clone(&kept.block))
        {
            let seq = self.write(Record::Block(block));
            self.tree.note_record(id, seq);
        }
    }

    /// Writes the whole safety state to the log if this step signed anything. Called once per step.
    fn save(&mut self) {
        if std::mem::take(&mut self.unsaved) {
            let seq = self.write(Record::Safety(Box::new(self.state.clone())));
            self.saved = Some(seq);
            self.blanks.on_recorded(seq);
            self.own.extend(self.own_unsaved.drain(..).map(|message| (seq, message)));
        }
    }

    fn on_durable(&mut self, durable: Seq) {
        while let Some((_, message)) = self.own.pop_front_if(|(seq, _)| *seq <= durable) {
            self.count_own(message);
        }
        self.blanks.on_durable(durable);
    }

    /// Reports equivocation evidence, at most once per validator and kind of conflict.
    fn accuse(
        &mut self,
        validator: ValidatorIndex,
        conflict: &'static str,
        first: (Vec<u8>, Signature),
        second: (Vec<u8>, Signature),
    ) {
        let evidence = self.accused.evidence(&self.setup.committee, validator, conflict, first, second);
        self.out.accuse.extend(evidence);
    }
}
