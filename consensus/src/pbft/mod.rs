//! PBFT over a chain of blocks: three signed phases per height, with several heights in flight at once.
//!
//! A committee of n members tolerates f = floor((n - 1) / 3) Byzantine ones.
//!
//! # Sources and differences
//!
//! The engine follows Castro and Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999), and Castro's thesis
//! (MIT 2001). It differs as follows:
//!
//! - Chained blocks replace numbered requests, so a member prepares and commits heights in order. A block's id does not
//!   depend on the view, so a later view can propose the same block again.
//! - A checkpoint (section 4.3) is a *seal*: a quorum's signatures on a block's execution result, supplied by the host.
//!   The low water mark is the *stable* block: the latest block that is sealed and durable in the local ledger.
//! - The leader rotates every [`TURN_HEIGHTS`] heights within a view ([`leader_of`]), so a slow leader delays the group
//!   only for its turn.
//! - In a large group, the leader [collects](crate::fanout) prepares and commits, and broadcasts their certificates.
//! - View timers run only while there is work, so an idle group is quiet.
//!
//! # Normal case
//!
//! ```text
//! leader of height h   pre-prepare  a block that extends the one at h - 1; also the leader's own prepare
//! every other member   prepare      accepts the block; a quorum forms a prepared certificate
//! every member         commit       promises to report that certificate in view changes;
//!                                   a quorum makes the block and its ancestors final
//! ```
//!
//! A member prepares a proposal once the host has validated it. The leader keeps up to [`IN_FLIGHT`] heights open above
//! the last decided block, and no member votes more than [`WINDOW`] heights above its stable block.
//!
//! # View change
//!
//! If work is pending and no block becomes final in time, a member leaves the view and broadcasts a [`ViewChange`].
//! This *report* contains the member's last decided block, with proof, and a prepared certificate for each later height
//! at which it has cast a commit vote. A member also leaves when f + 1 others ask for a higher view (section 4.5.2).
//! The timeout backs off over consecutive failed views. Members also leave a view if the leader's turn takes too long,
//! or is much slower than those of other leaders, in the spirit of Aardvark (Clement et al., NSDI 2009).
//!
//! The new view starts from the highest decided block in a quorum of reports. The leader of the next height combines
//! those reports into a [`NewView`], from which every member derives the blocks that may have become final. These
//! blocks go through the prepare and commit phases again, before any new block.
//!
//! # Safety rules
//!
//! The predicates in [`rules`] decide what may be signed and what a new view must propose again:
//!
//! - [`rules::may_prepare`]: prepare one block per height and view, and only on top of the block accepted below it.
//! - [`rules::may_commit`]: cast a commit vote only for a block prepared in this view, and only if the parent is
//!   decided or has this member's commit vote in this view.
//! - [`rules::may_give_up`]: views only increase, and a member never votes in a view that it has left.
//! - [`rules::may_take_part`]: vote in a view only after deciding the block that the view starts from.
//! - [`rules::window_end`] and [`rules::may_report`]: all commit votes must fit in a report, which is never truncated.
//! - [`rules::choose`]: from [`rules::start`] upwards, take at each height the block prepared in the highest view among
//!   those that extend the previous choice. Stop at the first height that has none.
//!
//! Conflicting votes are reported as equivocation evidence, as is a view change that omits one of its author's commit
//! votes ([`rules::hides`]).
//!
//! # Persistence
//!
//! The host sends a message only when its records are durable, and only then does the member count its own vote.
//!
//! | Before | The member writes |
//! |---|---|
//! | a pre-prepare or prepare | [`Record::Block`] and [`Record::Prepare`] |
//! | a commit vote | [`Record::Commit`], with the prepared certificate |
//! | a view change | [`Record::ViewChange`] |
//! | announcing a new view or voting in it | [`Record::NewView`] |
//!
//! Records are truncated as blocks become stable. A restart resumes from the stable block and resends open votes.
//!
//! # Catching up
//!
//! A member broadcasts [`Hello`] at startup. Peers that are ahead reply with their [`NewView`] or their latest
//! [`FinalCertificate`], and answer stale votes in the same way. Votes are retransmitted until their height is decided.
//! Missing blocks are fetched by id from the members that signed for them ([`crate::fetch`]). If peers have already
//! truncated those blocks, the engine sets [`Outputs::behind`], and the host fetches sealed blocks instead.
//!
//! # Files
//!
//! | File | Contents |
//! |---|---|
//! | [`rules`] | safety predicates; read this first |
//! | `mod.rs` | [`Pbft`], its step function, recovery and finalization |
//! | [`message`], [`certificate`], [`reports`] | messages, certificates, view-change reports and their verification |
//! | [`state`] | the records that survive a crash |
//! | `voting.rs`, `tally.rs` | the three phases; counting votes and detecting equivocation |
//! | `view_change.rs`, `window.rs` | leaving and entering views; the voting window and the report that covers it |
//! | `pacemaker.rs`, `turns.rs` | leader rotation and timers; time limits on a leader's turn |
//! | `collection.rs` | the recipients of votes and certificates, and which votes are still needed |
//! | `rivals.rs` | detecting an equivocating leader in a large group, where only the leader receives votes |
//! | `signing.rs` | statements that wait for a remote signer |
//! | `sync.rs` | catching up and retransmission |
//! | `faults.rs` | mutants of the rules, which the tests must catch |

pub mod certificate;
mod collection;
mod faults;
pub mod message;
mod pacemaker;
pub mod reports;
mod rivals;
pub mod rules;
mod signing;
pub mod state;
mod sync;
mod tally;
mod turns;
mod view_change;
mod voting;
mod window;
mod write_ahead;

pub use certificate::{FinalCertificate, Finality, Kind, PreparedCertificate};
pub use faults::PlantedFault;
pub use message::{Hello, Message, PrePrepare, Prepare, Vote, WINDOW};
pub use pacemaker::{TURN_HEIGHTS, Timer, leader_of};
pub use reports::{Claim, Claims, NewView, Signatory, ViewChange};
pub use rules::{Point, View};
pub use state::{Commit, Record};
pub use tally::VIEW_WINDOW;
pub use voting::IN_FLIGHT;

use crate::blanks::Blanks;
use crate::engine::{
    Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, To, Unsigned, Verdict,
    Verified,
};
use crate::fanout::{Backoff, Fanout};
use crate::fetch::Fetching;
use crate::marks::Mark;
use crate::pacing::{Doubts, RateLimit};
use crate::planted::Planted;
use crate::statement::{Settled, Statement};
use crate::tree::{Kept, Place, Tree};
use crate::verify::Accused;
use faults::{SafetyRules, Verifier};
use pacemaker::RunningTimers;
use rivals::Proposals;
use state::Promises;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tally::Votes;
use window::Window;
use witan_types::{
    Block, BlockId, Committee, EngineKind, FaultModel, Header, Height, SealedHeader, Signature, SignerSet,
    ValidatorIndex,
};

/// The latest view-change and new-view records must be kept, so the log cannot be truncated past them. Once such a
/// record holds back truncation by more than this many records, it is copied to the end of the log.
const REWRITE_AFTER: Seq = 512;

/// A buffered proposal, kept until its height is decided or its view ends.
#[derive(Clone, Debug)]
struct BufferedProposal {
    view: View,
    id: BlockId,
    block: Arc<Block>,
    /// The leader's signature. A proposal also serves as the leader's prepare vote, so it is signed as a prepare.
    signature: Signature,
    validation_requested: bool,
    verdict: Option<Verdict>,
}

/// A block that is known to be final. This member decides it once the block and its ancestors have arrived.
#[derive(Clone, Debug)]
struct Target {
    block: Point,
    holders: SignerSet,
    finality: Finality,
}

/// One validator's PBFT instance in one epoch.
#[derive(Clone, Debug)]
pub struct Pbft {
    setup: Setup,
    base: BlockId,
    rules: SafetyRules,
    window: Window,
    next_seq: Seq,
    promises: Promises,
    /// This member's own messages that do not count towards a quorum yet. Each message counts once the log record with
    /// the given sequence number is durable.
    own: VecDeque<(Seq, Message)>,
    blanks: Blanks<signing::StatementId>,
    tree: Tree,
    fetching: Fetching,
    /// The newest decided block. `last_final` is its proof.
    decided: Place,
    last_final: FinalCertificate,
    /// The highest height that was emitted as decided, or was already durable in the ledger at startup.
    emitted: Height,
    target: Option<Target>,
    /// The blocks that the current view must re-propose, each with the members that prepared it.
    chosen: BTreeMap<Height, (BlockId, SignerSet)>,
    /// The blocks that this member has prepared in the current view, at consecutive heights above the decided block.
    accepted: BTreeMap<Height, BlockId>,
    held: BTreeMap<Height, BufferedProposal>,
    prepares: Votes,
    commits: Votes,
    /// The prepared certificates received from leaders in the current view, for heights up to the high water mark.
    prepared: BTreeMap<Height, PreparedCertificate>,
    proposals: Proposals,
    fanout: Fanout,
    backoff: Backoff,
    /// The latest view-change message from each member.
    view_changes: BTreeMap<ValidatorIndex, ViewChange>,
    /// The number of view changes that this member has requested since the last decision.
    failures: u64,
    doubts: Doubts,
    accused: Accused,
    /// Limits how often this member sends catch-up certificates to each peer. `hello_limit` limits how often it asks
    /// each peer for them.
    catch_up_limit: RateLimit,
    hello_limit: RateLimit,
    running: RunningTimers,
    turns: turns::Turns,
    pending: bool,
    wanted: Option<crate::engine::Turn>,
    now: Tick,
    out: Outputs<Pbft>,
}

impl Engine for Pbft {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    const KIND: EngineKind = EngineKind::Pbft;
    const VERSION: u16 = 1;
    const FAULTS: FaultModel = FaultModel::Byzantine;

    fn open(setup: Setup, records: Vec<(Seq, Record)>) -> (Pbft, Outputs<Pbft>) {
        Pbft::start(setup, records, SafetyRules(Planted::none()), Window::FULL)
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        Pbft::check(Verifier { instance, committee, rules: SafetyRules(Planted::none()) }, from, message)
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
        self.settled_votes()
    }

    fn step(&mut self, now: Tick, input: Input<Pbft>) -> Outputs<Pbft> {
        self.advance_clock(now);
        match input {
            Input::Message(verified) => {
                let from = verified.from();
                self.on_message(from, verified.into_message());
            }
            Input::Timeout(timer) => self.on_timer(timer),
            Input::Payload(turn, draft) => self.propose(&turn, draft),
            Input::Validated(id, verdict) => {
                if let Some(held) = self.held.values_mut().find(|held| held.id == id) {
                    held.verdict = Some(verdict);
                }
            }
            Input::Durable(seq) => self.on_durable(seq),
            Input::Stable(sealed) => self.on_stable(sealed),
            Input::Pending(pending) => self.pending = pending,
            Input::Ahead(member) => self.request_catch_up(To::One(member)),
            Input::Leaving => {} // No handover is needed: leaders rotate every turn.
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
        let committed = self.promises.slots.iter().rfind(|(_, slot)| slot.commit.is_some());
        Some(committed.map_or(0, |(height, _)| *height).max(self.decided.height))
    }

    fn status(&self) -> EngineStatus {
        let view = self.promises.view;
        let next = self.decided.height.saturating_add(1);
        let asks = |change: &ViewChange| change.view > self.entered_view();
        let committed = self.promises.slots.iter().filter(|(_, slot)| slot.commit.is_some());
        EngineStatus {
            view,
            leader: Some(self.leader(next)),
            decided: self.decided.height,
            certified: committed.map(|(height, _)| *height).max().unwrap_or(0).max(self.decided.height),
            consecutive_timeouts: u32::try_from(self.failures).unwrap_or(u32::MAX),
            timed_out: self
                .view_changes
                .iter()
                .filter(|(_, change)| asks(change))
                .map(|(from, _)| *from)
                .collect(),
            timer_running: self.running.has_view_timer(),
        }
    }

    fn view_timer(&self) -> Option<Timer> {
        self.running.view_timer()
    }
}

impl Pbft {
    /// Like [`Engine::open`], with a planted fault for mutation tests.
    #[cfg(any(test, feature = "planted-faults"))]
    pub fn open_with_fault(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: PlantedFault,
    ) -> (Pbft, Outputs<Pbft>) {
        Pbft::start(setup, records, SafetyRules(Planted::one(fault)), Window::FULL)
    }

    /// Like [`Engine::verify`], with a planted fault for mutation tests.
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
        Pbft::check(Verifier { instance, committee, rules: SafetyRules(Planted::one(fault)) }, from, message)
    }

    fn check(
        verifier: Verifier<'_>,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        message.verify(&verifier, from)?;
        Ok(Verified::new(from, message))
    }

    fn start(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        rules: SafetyRules,
        window: Window,
    ) -> (Pbft, Outputs<Pbft>) {
        let base = setup.base.id();
        let tree = Tree::new(&setup.stable, base);
        let finality = setup.stable_seal.clone().map_or(Finality::Base, Finality::Seal);
        let mut engine = Pbft {
            base,
            rules,
            window,
            next_seq: records.iter().map(|(seq, _)| seq.saturating_add(1)).max().unwrap_or(1),
            promises: Promises::default(),
            own: VecDeque::new(),
            blanks: Blanks::default(),
            decided: tree.root(),
            tree,
            fetching: Fetching::default(),
            last_final: FinalCertificate { header: setup.stable.clone(), finality },
            emitted: setup.durable,
            target: None,
            chosen: BTreeMap::new(),
            accepted: BTreeMap::new(),
            held: BTreeMap::new(),
            prepares: Votes::default(),
            commits: Votes::default(),
            prepared: BTreeMap::new(),
            proposals: Proposals::default(),
            fanout: Fanout::new(&setup.committee, setup.me),
            backoff: Backoff::default(),
            view_changes: BTreeMap::new(),
            failures: 0,
            doubts: Doubts::default(),
            accused: Accused::default(),
            catch_up_limit: RateLimit::default(),
            hello_limit: RateLimit::default(),
            running: RunningTimers::default(),
            turns: turns::Turns::default(),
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

    /// Replays the consensus log. This member's restored votes and view-change request are already durable, so they
    /// count towards their quorums immediately.
    fn restore(&mut self, records: Vec<(Seq, Record)>) {
        for (seq, record) in records {
            if let Record::Block(block) = &record {
                let kept = Kept { block: Arc::clone(block), seq: Some(seq) };
                self.fetching.adopt(block.id(), kept);
            }
            self.promises.restore(seq, record);
        }
        self.promises.forget_up_to(self.tree.root().height);
        self.restore_blanks();
        self.attach();
        self.start_view();
        self.restore_accepted();
        let entered = self.promises.new_view.clone().filter(|_| self.rules.start_is_remembered());
        if let Some(entered) = entered {
            self.on_final(entered.value.decided);
        }
        for slot in self.promises.slots.clone().into_values() {
            if let Some(prepare) = slot.prepare {
                self.count_own(Message::Prepare(prepare.value));
            }
            if let Some(commit) = slot.commit {
                self.count_own(Message::Commit(commit.value.vote));
            }
        }
        let request = self.promises.open_view_change().filter(|_| !self.is_report_truncated()).cloned();
        if let Some(request) = request {
            self.count_own(Message::ViewChange(request));
        }
    }

    /// Ends a step: takes every action that the new state enables, and returns the accumulated outputs.
    fn settle(&mut self) -> Outputs<Pbft> {
        self.attach();
        self.advance_decided();
        self.replace_truncated_report();
        self.accept_heights();
        self.commit_prepared();
        self.fetch_missing();
        self.want_payload();
        self.run_timers();
        self.withhold_blanks();
        std::mem::take(&mut self.out)
    }

    fn on_message(&mut self, from: ValidatorIndex, message: Message) {
        self.doubts.heard(from);
        match message {
            Message::PrePrepare(proposal) => self.on_pre_prepare(from, proposal),
            Message::Prepare(prepare) => self.on_prepare(from, &prepare),
            Message::Commit(vote) => self.on_commit(from, &vote),
            Message::ViewChange(view_change) => self.on_view_change(from, view_change),
            Message::NewView(new_view) => self.on_new_view(new_view),
            Message::Final(certificate) => self.on_final(certificate),
            Message::Hello(hello) => self.on_hello(from, hello),
            Message::Fetch(fetch) => self.on_fetch(from, fetch),
            Message::Blocks(blocks) => self.fetching.take(blocks),
            Message::Gone(height) => self.on_gone(height),
            Message::Prepared(certificate) => self.on_prepared(certificate),
            Message::Rival(vote) => self.check_proposal(&vote),
        }
    }

    /// Whether this member may prepare and commit: it has entered the view and decided the view's starting block.
    fn takes_part(&self) -> bool {
        let decided = self.decided.height;
        self.promises.is_active() && self.rules.may_take_part(self.promises.start(), decided)
    }

    fn leader(&self, height: Height) -> ValidatorIndex {
        leader_of(self.promises.view, height, self.setup.committee.size())
    }

    /// The current view, or during a view change, the view just below the requested one.
    fn entered_view(&self) -> View {
        let view = self.promises.view;
        if self.promises.is_active() { view } else { view.saturating_sub(1) }
    }

    /// Checks that a certificate with [`Finality::Base`], which has no signatures, names the block that this epoch
    /// starts from. Stateless verification cannot check this, because it does not know that block.
    fn matches_base(&self, certificate: &FinalCertificate) -> bool {
        certificate.finality != Finality::Base || certificate.header.id() == self.base
    }

    /// Handles a certificate that proves a block final. That block becomes the `target` that this member will decide,
    /// if it is higher than every final block known so far.
    fn on_final(&mut self, certificate: FinalCertificate) {
        if self.matches_base(&certificate) {
            let (block, holders) = (certificate.point(), certificate.holders());
            self.raise_target(Target { block, holders, finality: certificate.finality });
        }
    }

    fn raise_target(&mut self, target: Target) {
        let known = self.target.as_ref().map_or(self.decided.height, |known| known.block.height);
        if target.block.height > known.max(self.decided.height) {
            self.target = Some(target);
        }
    }

    /// Emits the highest known final block (`target`) and its ancestors as decided, once all of them have arrived. Each
    /// block is emitted only once, oldest first.
    fn advance_decided(&mut self) {
        let Some(Target { block, finality, .. }) = self.target.clone() else { return };
        let path = self.tree.path_down(block.id, self.decided.height);
        let (Some(newest), Some(oldest)) = (path.first(), path.last()) else { return };
        if oldest.parent != self.decided.id {
            return; // Conflicting final blocks: more than f members are Byzantine, and the engine cannot recover.
        }
        for place in &path {
            let proposer = self.tree.get(place.id).map(|kept| kept.block.header.proposer);
            if let Some(proposer) = proposer {
                self.doubts.succeeded(proposer);
                self.expose_rival(Point { height: place.height, id: place.id }, proposer);
            }
        }
        for place in self.rules.blocks_to_emit(&path, self.decided, self.emitted) {
            self.out.decided.extend(self.tree.get(place.id).map(|kept| Arc::clone(&kept.block)));
        }
        let header = self.tree.get(newest.id).map(|kept| kept.block.header.clone());
        header.into_iter().for_each(|header| {
            self.set_decided(*newest, FinalCertificate { header, finality: finality.clone() })
        });
    }

    /// Sets the newest decided block, and discards the voting state that is no longer needed.
    fn set_decided(&mut self, decided: Place, proof: FinalCertificate) {
        if decided.height > self.decided.height {
            self.backoff.on_progress();
        }
        self.decided = decided;
        self.last_final = proof;
        self.emitted = self.emitted.max(decided.height);
        self.target.take_if(|target| target.block.height <= decided.height);
        let next = decided.height.saturating_add(1);
        self.chosen = self.chosen.split_off(&next);
        self.accepted = self.accepted.split_off(&next);
        self.held = self.held.split_off(&next);
        self.prepared = self.prepared.split_off(&next);
        self.failures = 0;
        self.restore_accepted();
        self.forget_votes();
    }

    fn on_stable(&mut self, sealed: SealedHeader) {
        let SealedHeader { header, seal } = sealed;
        let id = header.id();
        let is_ahead = header.height > self.decided.height;
        if header.height <= self.tree.root().height || (!is_ahead && self.tree.place(id).is_none()) {
            return;
        }
        if is_ahead {
            self.expose_rival(Point { height: header.height, id }, header.proposer);
        }
        self.tree.reroot(&header, id);
        self.promises.forget_up_to(header.height);
        if header.height >= self.decided.height {
            let proof = FinalCertificate { header, finality: Finality::Seal(seal) };
            self.set_decided(self.tree.root(), proof);
        }
        self.attach();
        self.truncate();
    }

    /// Tells the host the oldest log record that is still needed. First copies old view-change and new-view records to
    /// the end of the log, so that they do not hold back truncation (see [`REWRITE_AFTER`]).
    fn truncate(&mut self) {
        let heights =
            [self.tree.oldest_record(), self.fetching.oldest_record(), self.promises.oldest_height_record()];
        let oldest = heights.into_iter().flatten().min().unwrap_or(self.next_seq);
        let is_old = |seq: Seq| seq.saturating_add(REWRITE_AFTER) < oldest;
        if let Some(entered) = self.promises.new_view.clone().filter(|entered| is_old(entered.seq)) {
            let seq = self.write(Record::NewView(entered.value.clone()));
            self.promises.new_view = Some(state::Recorded { seq, value: entered.value });
        }
        if let Some(request) = self.promises.view_change.clone().filter(|request| is_old(request.seq)) {
            let seq = self.write(Record::ViewChange(request.value.clone()));
            self.promises.view_change = Some(state::Recorded { seq, value: request.value });
        }
        self.out.truncate = self.promises.view_records().chain([oldest]).min();
    }

    /// Logs `record` and sends `message`. `counted` is this member's own vote or view change, which counts towards a
    /// quorum only once the record is durable.
    fn persist_and_send(&mut self, record: Record, message: Message, counted: Message) -> Seq {
        let seq = self.write(record);
        self.queue_for_signer(seq, &counted);
        self.own.push_back((seq, counted));
        self.send_signed(message);
        seq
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

    fn header(&self, id: BlockId) -> Option<Header> {
        self.tree.get(id).map(|kept| kept.block.header.clone())
    }
}
