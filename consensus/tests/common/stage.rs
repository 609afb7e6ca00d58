//! The harness for directed protocol tests ("stories"): a few members of one engine, disks that sync instantly, and a
//! pool of in-flight messages that the test delivers explicitly.

use super::{Choices, sealed, setup};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{
    Draft, Engine, EngineStatus, Evidence, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, To, Turn,
    Verdict, Verified,
};
use witan_types::{Block, BlockId, Committee, Header, Height, Payload, Scheme, ValidatorIndex};

/// An engine that can run in a [`Stage`], optionally as a mutant.
pub trait Staged: Engine {
    /// The engine's mutants: deliberate bugs that the tests must catch.
    type Fault: Copy;

    /// Opens the engine.
    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Self::Record)>,
        fault: Option<Self::Fault>,
    ) -> (Self, Outputs<Self>);

    /// Verifies a message. An engine overrides this method if one of its deliberate bugs affects verification.
    fn verify_with(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Self::Message,
        _: Option<Self::Fault>,
    ) -> Result<Verified<Self::Message>, Rejected> {
        Self::verify(instance, committee, from, message)
    }

    /// Whether the message is a startup greeting. The harness drops the initial greetings to keep tests simple.
    fn is_greeting(message: &Self::Message) -> bool;
}

/// A message in flight.
#[derive(Clone, Debug)]
pub struct Letter<M> {
    /// The sender's index.
    pub from: usize,
    /// The recipient's index.
    pub to: usize,
    /// The engine's message.
    pub message: M,
}

/// Controls when a leader gets the payload that it has requested.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Drafts {
    /// Immediately.
    AtOnce,
    /// When the test calls [`Stage::draft`]. This keeps a leader from proposing more heights than the test wants.
    WhenTold,
}

/// The outputs of one engine step, recorded so that scripts can print them.
#[derive(Clone)]
pub struct StepOutputs<E: Engine> {
    /// The index of the member that took the step.
    pub member: usize,
    /// The records written to disk.
    pub persist: Vec<(Seq, E::Record)>,
    /// The messages sent.
    pub send: Vec<(To, E::Message)>,
    /// The request for a payload, if any.
    pub want: Option<Turn>,
    /// The blocks decided.
    pub decided: Vec<Arc<Block>>,
    /// The height up to which the member must catch up from sealed blocks (blocks with a quorum-signed result).
    pub behind: Option<Height>,
    /// The evidence of equivocation reported.
    pub accuse: Vec<Evidence>,
}

/// A member's engine, disk and accumulated outputs.
#[derive(Clone)]
struct Member<E: Engine> {
    setup: Setup,
    engine: E,
    disk: Vec<(Seq, E::Record)>,
    decided: Vec<Arc<Block>>,
    accused: Vec<Evidence>,
    timers: Vec<(E::Timer, Duration)>,
    behind: Option<Height>,
    truncated: Seq,
    asked: Vec<BlockId>,
    wanted: Option<Turn>,
}

/// A test cluster in which the test controls message delivery, timers and crashes.
#[derive(Clone)]
pub struct Stage<E: Staged> {
    members: Vec<Member<E>>,
    fault: Option<E::Fault>,
    /// Whether a leader gets its payload immediately, or only through [`Stage::draft`].
    pub drafts: Drafts,
    /// Added to the time of each proposed block, so that a second proposal for a height differs from the first.
    pub draft_delay_ms: u64,
    /// The outputs of each step, for the test to drain. `None` turns recording off.
    pub steps: Option<Vec<StepOutputs<E>>>,
    /// The first block that any member decided at each height. Restarts do not clear this.
    chain: BTreeMap<Height, Arc<Block>>,
    forked: bool,
    /// The immediate answer to every request to validate a block. `None` leaves requests unanswered.
    pub verdict: Option<Verdict>,
    /// The simulated clock.
    pub now: Duration,
    /// Messages not yet delivered.
    pub pool: Vec<Letter<E::Message>>,
}

impl<E: Staged> Stage<E> {
    /// Creates four members with pending work.
    pub fn of_four() -> Stage<E> {
        Stage::new(4, None)
    }

    /// Creates four members that all run the mutant `fault`, if given.
    pub fn of_four_with(fault: Option<E::Fault>) -> Stage<E> {
        Stage::new(4, fault)
    }

    /// Creates `size` members with pending work. All run the mutant `fault`, if given.
    pub fn new(size: usize, fault: Option<E::Fault>) -> Stage<E> {
        let indices: Vec<usize> = (0..size).collect();
        Stage::of(size, &indices, fault, Drafts::AtOnce, None)
    }

    /// Like [`Stage::new`], but records the outputs of every step. `drafts` controls when leaders get their payloads.
    pub fn recording(size: usize, drafts: Drafts, fault: Option<E::Fault>) -> Stage<E> {
        let indices: Vec<usize> = (0..size).collect();
        Stage::of(size, &indices, fault, drafts, Some(Vec::new()))
    }

    /// Like [`Stage::new`], but adds a second instance of member `twin`, with the same key, at index `size`.
    pub fn with_twin(size: usize, twin: usize, fault: Option<E::Fault>) -> Stage<E> {
        let indices: Vec<usize> = (0..size).chain([twin]).collect();
        Stage::of(size, &indices, fault, Drafts::AtOnce, None)
    }

    /// Creates one instance for each validator index in `indices`, in a committee of `size`.
    fn of(
        size: usize,
        indices: &[usize],
        fault: Option<E::Fault>,
        drafts: Drafts,
        steps: Option<Vec<StepOutputs<E>>>,
    ) -> Stage<E> {
        let mut opened = Vec::new();
        let members = indices.iter().map(|index| {
            let setup = setup::<E>(*index, size, Scheme::StandIn, 1);
            let (engine, outputs) = E::open_with(setup.clone(), Vec::new(), fault);
            opened.push(outputs);
            let (disk, decided, accused, timers) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
            let (asked, behind, wanted) = (Vec::new(), None, None);
            Member { setup, engine, disk, decided, accused, timers, behind, truncated: 0, asked, wanted }
        });
        let members = members.collect();
        let mut stage = Stage {
            members,
            fault,
            drafts,
            steps,
            chain: BTreeMap::new(),
            forked: false,
            draft_delay_ms: 0,
            verdict: Some(Verdict::Valid),
            now: Duration::ZERO,
            pool: Vec::new(),
        };
        for (index, outputs) in opened.into_iter().enumerate() {
            stage.apply_outputs(index, outputs);
            stage.feed(index, Input::Pending(true));
        }
        stage.pool.retain(|letter| !E::is_greeting(&letter.message));
        stage
    }

    /// Delivers matching messages, including those sent in response, until none remain.
    pub fn deliver(&mut self, matches: impl Fn(&Letter<E::Message>) -> bool) {
        let mut left = 20_000;
        while let Some(at) = self.pool.iter().position(&matches) {
            let letter = self.pool.remove(at);
            left -= 1;
            assert!(left > 0, "they talk without end: {letter:?}");
            self.inject(letter.from, letter.to, letter.message);
        }
    }

    /// Drops the matching in-flight messages.
    pub fn lose(&mut self, matches: impl Fn(&Letter<E::Message>) -> bool) {
        self.pool.retain(|letter| !matches(letter));
    }

    /// Verifies a message and delivers it directly, bypassing the pool.
    pub fn inject(&mut self, from: usize, to: usize, message: E::Message) {
        let verified = self.verify(from, to, message).expect("it verifies");
        self.feed(to, Input::Message(verified));
    }

    /// Verifies a message as member `to` would.
    pub fn verify(
        &self,
        from: usize,
        to: usize,
        message: E::Message,
    ) -> Result<Verified<E::Message>, Rejected> {
        let Setup { instance, committee, .. } = &self.members[to].setup;
        // A sender outside the group has no entry in `members`, so `from` itself is used as the sender's validator
        // index.
        let non_member = ValidatorIndex(u16::try_from(from).unwrap());
        let author = self.members.get(from).map_or(non_member, |member| member.setup.me);
        E::verify_with(instance, committee, author, message, self.fault)
    }

    /// Switches to the mutant `fault`, or to none. Each member switches at its next restart, as in an upgrade.
    pub fn plant(&mut self, fault: Option<E::Fault>) {
        self.fault = fault;
    }

    /// Crashes a member and restarts it from its disk. Messages that it has sent stay in flight.
    pub fn restart(&mut self, index: usize) {
        let member = &mut self.members[index];
        member.decided.clear();
        member.wanted = None;
        let (engine, outputs) = E::open_with(member.setup.clone(), member.disk.clone(), self.fault);
        member.engine = engine;
        self.apply_outputs(index, outputs);
        self.feed(index, Input::Pending(true));
    }

    /// Restarts a member whose ledger ends at `stable`. That block is durable and sealed (a quorum has signed its
    /// execution result).
    pub fn restart_from(&mut self, index: usize, stable: &Header) {
        let size = self.members.len();
        let setup = &mut self.members[index].setup;
        setup.stable = stable.clone();
        setup.durable = stable.height;
        setup.stable_seal = Some(sealed(stable, size, Scheme::StandIn).seal);
        let below = self.chain.range(..stable.height).rev().map(|(_, block)| block.header.proposer);
        setup.proposers = [stable.proposer].into_iter().chain(below).collect();
        self.restart(index);
    }

    /// Restarts a member after a crash that loses all but the first `count` records on its disk.
    pub fn restart_with(&mut self, index: usize, count: usize) {
        self.members[index].disk.truncate(count);
        self.restart(index);
    }

    /// The sequence number below which a member has truncated its write-ahead log.
    pub fn truncated(&self, index: usize) -> Seq {
        self.members[index].truncated
    }

    /// Feeds an input to a member's engine and applies the outputs.
    pub fn feed(&mut self, index: usize, input: Input<E>) {
        let outputs = self.members[index].engine.step(Tick(self.now), input);
        self.apply_outputs(index, outputs);
    }

    /// Answers a leader's request with an empty payload. Returns `false` if no request was pending.
    pub fn draft(&mut self, index: usize) -> bool {
        let Some(turn) = self.members[index].wanted.take() else { return false };
        // A test may run two engines under one validator key. The second engine adds 1 ms to the block time, so that
        // the two propose different blocks.
        let me = self.members[index].setup.me;
        let is_second = u64::from(self.members[..index].iter().any(|member| member.setup.me == me));
        let draft = Draft {
            time_ms: turn.parent_time_ms + 1 + is_second + self.draft_delay_ms,
            payload: Payload::default(),
        };
        self.feed(index, Input::Payload(turn, draft));
        true
    }

    /// How many members there are.
    pub fn size(&self) -> usize {
        self.members.len()
    }

    /// The status of a member's engine.
    pub fn status(&self, index: usize) -> EngineStatus {
        self.members[index].engine.status()
    }

    /// A member's engine.
    pub fn engine(&self, index: usize) -> &E {
        &self.members[index].engine
    }

    /// The blocks that a member has decided since its last start.
    pub fn decided(&self, index: usize) -> &[Arc<Block>] {
        &self.members[index].decided
    }

    /// The blocks that a member has asked its ledger to validate.
    pub fn asked(&self, index: usize) -> &[BlockId] {
        &self.members[index].asked
    }

    /// A member's unanswered request for a payload.
    pub fn wanted(&self, index: usize) -> Option<&Turn> {
        self.members[index].wanted.as_ref()
    }

    /// The evidence of equivocation that a member has reported.
    pub fn accused(&self, index: usize) -> &[Evidence] {
        &self.members[index].accused
    }

    /// The height up to which a member has asked its host to fetch blocks from peers, in order to catch up.
    pub fn behind(&self, index: usize) -> Option<Height> {
        self.members[index].behind
    }

    /// A member's setup, including the key with which tests sign Byzantine messages.
    pub fn setup(&self, index: usize) -> &Setup {
        &self.members[index].setup
    }

    /// Timers that a member has set.
    pub fn timers(&self, index: usize) -> &[(E::Timer, Duration)] {
        &self.members[index].timers
    }

    /// Fires every timer that a member has set. The engine ignores stale timers.
    pub fn fire_timers(&mut self, index: usize) {
        for (timer, _) in std::mem::take(&mut self.members[index].timers) {
            self.feed(index, Input::Timeout(timer));
        }
    }

    /// The records on a member's disk.
    pub fn disk(&self, index: usize) -> &[(Seq, E::Record)] {
        &self.members[index].disk
    }

    /// Whether two different blocks were ever decided at one height.
    pub fn has_forked(&self) -> bool {
        self.forked
    }

    /// Acts as the host: makes records durable at once and queues messages. Answers validation requests according to
    /// `verdict`, and payload requests according to `drafts`.
    fn apply_outputs(&mut self, index: usize, outputs: Outputs<E>) {
        let names: Vec<ValidatorIndex> = self.members.iter().map(|member| member.setup.me).collect();
        let sent: Vec<(To, E::Message)> = outputs.at_once.into_iter().chain(outputs.send).collect();
        if let Some(steps) = &mut self.steps {
            steps.push(StepOutputs {
                member: index,
                persist: outputs.persist.clone(),
                send: sent.clone(),
                want: outputs.want.clone(),
                decided: outputs.decided.clone(),
                behind: outputs.behind,
                accuse: outputs.accuse.clone(),
            });
        }
        let member = &mut self.members[index];
        let durable = outputs.persist.last().map(|(seq, _)| *seq);
        member.disk.extend(outputs.persist);
        if let Some(truncate) = outputs.truncate {
            member.disk.retain(|(seq, _)| *seq >= truncate);
            member.truncated = truncate;
        }
        for block in &outputs.decided {
            let first = self.chain.entry(block.header.height).or_insert(Arc::clone(block));
            self.forked |= first.id() != block.id();
        }
        member.decided.extend(outputs.decided);
        member.accused.extend(outputs.accuse);
        member.timers.extend(outputs.timers);
        member.behind = member.behind.max(outputs.behind);
        for (to, message) in sent {
            // Twins are two instances that share one validator key. They get no messages from each other, and a message
            // addressed to their validator goes to both.
            let others = (0..names.len()).filter(|other| names[*other] != names[index]);
            let receivers: Vec<usize> = match to {
                To::All => others.collect(),
                To::One(one) => others.filter(|other| names[*other] == one).collect(),
            };
            let letter = |to| Letter { from: index, to, message: message.clone() };
            self.pool.extend(receivers.into_iter().map(letter));
        }
        if let Some(seq) = durable {
            self.feed(index, Input::Durable(seq));
        }
        for block in outputs.validate {
            self.members[index].asked.push(block.id());
            if let Some(verdict) = self.verdict {
                self.feed(index, Input::Validated(block.id(), verdict));
            }
        }
        if outputs.want.is_some() {
            self.members[index].wanted = outputs.want;
            if self.drafts == Drafts::AtOnce {
                self.draft(index);
            }
        }
    }
}

impl<M> Letter<M> {
    /// Whether both the sender and the recipient are in `members`.
    pub fn is_between(&self, members: &[usize]) -> bool {
        members.contains(&self.from) && members.contains(&self.to)
    }
}

/// Runs `story` with and without a mutant, and asserts that the chain forks only with the mutant.
pub fn forks_only_under<E: Staged>(fault: E::Fault, size: usize, story: impl Fn(&mut Stage<E>)) {
    for fault in [None, Some(fault)] {
        let mut stage = Stage::new(size, fault);
        stage.drafts = Drafts::WhenTold;
        story(&mut stage);
        assert_eq!(stage.has_forked(), fault.is_some(), "whether the story forks");
    }
}

/// The ids of blocks.
pub fn ids(blocks: &[Arc<Block>]) -> Vec<BlockId> {
    blocks.iter().map(|block| block.id()).collect()
}

/// A seeded shuffle, for tests that must pass under any message order.
pub fn shuffle<T>(items: &mut [T], choices: &mut Choices) {
    for last in (1..items.len()).rev() {
        items.swap(last, choices.place(last + 1));
    }
}
