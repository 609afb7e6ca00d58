//! A [`Cluster`] that checks strict (linearizable) reads.
//!
//! A reader polls members for their [`Mark`]s. A member's mark is an upper bound on the height (or round) of any block
//! that it has helped to decide. From the answers the reader derives a target, and waits until the chain reaches it.
//! The cluster records each member's mark after every step.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use witan_consensus::engine::{
    Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Suspicion, Tick, Verified,
};
use witan_consensus::kit::fixtures::{base, committee, instance};
use witan_consensus::kit::{Cluster, Subject, Weather};
use witan_consensus::marks::{self, Mark};
use witan_types::{
    Block, Committee, EngineKind, FaultModel, Header, Height, SignerSet, ValidatorIndex, View,
};

/// A linearizable read that begins as soon as any member decides the block at `height`, and so must see that block.
#[derive(Debug)]
struct Read {
    height: Height,
    /// The highest [`Mark`] (height or round) that the chain had reached before the block at `height` was decided. The
    /// read is sure to see that block only if it waits for a mark above this value.
    stale: Mark,
    /// The lowest mark that each member has reported since the read began.
    lowest: Vec<Option<Mark>>,
}

/// The history against which reads are checked: the blocks that members decided, and the marks (heights or rounds to
/// wait for) that they would have given a reader.
#[derive(Debug)]
pub struct Polls {
    kind: EngineKind,
    /// Each set of members that a reader may poll, with the number of answers that the reader needs from that set.
    quorums: Vec<(SignerSet, usize)>,
    /// Each member's current mark; `None` while the member is down.
    marks: Vec<Option<Mark>>,
    /// Each running member's decided height.
    decided: Vec<Option<Height>>,
    /// The newest block that any engine has output as decided.
    tip: Header,
    reads: Vec<Read>,
}

impl Polls {
    /// Starts a cluster that suffers crashes and delayed, lost and duplicated messages. When a reader polls a member,
    /// the function `mark` computes the answer from the member's engine.
    pub fn cluster<E: Engine + 'static>(
        subject: &Subject<E>,
        mark: fn(&E) -> Option<Mark>,
        size: usize,
        seed: u64,
    ) -> (Cluster<Polled<E>>, Rc<RefCell<Polls>>) {
        let is_failover = E::FAULTS == FaultModel::Failover;
        let quorum = if is_failover { size } else { committee::<E>(size, subject.scheme).quorum() };
        let polls = Rc::new(RefCell::new(Polls {
            kind: E::KIND,
            quorums: vec![(View::first(size).members, quorum)],
            marks: vec![None; size],
            decided: vec![None; size],
            tip: base(),
            reads: Vec::new(),
        }));
        let Subject { open, commitments, scheme, max_timeout } = subject.clone();
        let shared = Rc::clone(&polls);
        let open = Rc::new(move |setup: Setup, records| {
            let me = setup.me.at();
            let (engine, outputs) = open(setup, records);
            let polled = Polled { engine, mark, me, polls: Rc::clone(&shared) };
            let outputs = polled.answer(outputs);
            (polled, outputs)
        });
        (Cluster::new(&Subject { open, commitments, scheme, max_timeout }, size, seed, Weather::FOUL), polls)
    }

    /// Returns the height of a decided block that some read could have missed, if there is such a block. The check
    /// assumes the worst case: the reader may poll any quorum, and each member replies with the lowest mark (height or
    /// round to wait for) that it has had since the read began.
    pub fn stale_read(&self) -> Option<Height> {
        let is_stale = |read: &&Read| self.required(&read.lowest).any(|required| required <= read.stale);
        self.reads.iter().find(is_stale).map(|read| read.height)
    }

    /// Asserts that no read could have missed a decided block, and that a new read would complete. A new read completes
    /// if a quorum of members report a mark (a height or round to wait for), and some running member has already
    /// reached the highest of those marks. `chain` holds the decided headers.
    pub fn assert_fresh_and_reached(&self, chain: &BTreeMap<Height, Header>) {
        assert_eq!(self.stale_read(), None, "{:?}: a read misses this block", self.kind);
        let tip = self.decided.iter().flatten().max().and_then(|height| chain.get(height));
        let (marks, reached) = (&self.marks, self.reached(tip.unwrap_or(&base())));
        assert!(self.required(marks).next().is_some(), "{:?}: {marks:?} are no quorum", self.kind);
        let highest = marks.iter().flatten().max().unwrap();
        assert!(*highest <= reached, "{:?}: of {marks:?}, only {reached} is reached", self.kind);
    }

    fn reached(&self, tip: &Header) -> Mark {
        marks::reached(self.kind, instance().epoch, tip)
    }

    /// Yields the [`Mark`] that a read would wait for, once for each set of members that a reader may poll. `answers`
    /// holds each member's reported mark. A set in which too few members have answered is skipped.
    fn required(&self, answers: &[Option<Mark>]) -> impl Iterator<Item = Mark> {
        self.quorums.iter().filter_map(move |(members, quorum)| {
            marks::required(members.iter().filter_map(|member| answers[member.at()]), *quorum)
        })
    }

    fn on_mark(&mut self, member: usize, mark: Option<Mark>) {
        if std::mem::replace(&mut self.marks[member], mark) != mark {
            for read in &mut self.reads {
                read.lowest[member] = read.lowest[member].into_iter().chain(mark).min();
            }
        }
    }

    fn on_decided(&mut self, header: &Header) {
        if header.height > self.tip.height {
            let stale = self.reads.last().map_or(0, |read| read.stale).max(self.reached(&self.tip));
            self.reads.push(Read { height: header.height, stale, lowest: self.marks.clone() });
            self.tip = header.clone();
        }
    }

    fn on_view(&mut self, view: &View) {
        let quorum = (view.members, view.members.count());
        if !self.quorums.contains(&quorum) {
            self.quorums.push(quorum);
        }
    }
}

/// Wraps engine `E` and reports its marks and decisions to [`Polls`].
#[derive(Debug)]
pub struct Polled<E> {
    engine: E,
    mark: fn(&E) -> Option<Mark>,
    me: usize,
    polls: Rc<RefCell<Polls>>,
}

impl<E: Engine> Polled<E> {
    fn answer(&self, outputs: Outputs<E>) -> Outputs<Self> {
        let Outputs { at_once, persist, truncate, send, timers, want, validate, decided, behind, accuse } =
            outputs;
        let mut polls = self.polls.borrow_mut();
        polls.on_mark(self.me, (self.mark)(&self.engine));
        polls.decided[self.me] = Some(self.engine.status().decided);
        decided.iter().for_each(|block| polls.on_decided(&block.header));
        Outputs { at_once, persist, truncate, send, timers, want, validate, decided, behind, accuse }
    }
}

impl<E> Drop for Polled<E> {
    fn drop(&mut self) {
        let mut polls = self.polls.borrow_mut();
        polls.on_mark(self.me, None);
        polls.decided[self.me] = None;
    }
}

impl<E: Engine> Engine for Polled<E> {
    type Message = E::Message;
    type Record = E::Record;
    type Timer = E::Timer;
    const KIND: EngineKind = E::KIND;
    const VERSION: u16 = E::VERSION;
    const FAULTS: FaultModel = E::FAULTS;

    fn open(_: Setup, _: Vec<(Seq, E::Record)>) -> (Self, Outputs<Self>) {
        panic!("only Polls::cluster opens members")
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: E::Message,
    ) -> Result<Verified<E::Message>, Rejected> {
        E::verify(instance, committee, from, message)
    }

    fn blocks(message: &E::Message) -> Vec<&Arc<Block>> {
        E::blocks(message)
    }

    fn step(&mut self, now: Tick, input: Input<Self>) -> Outputs<Self> {
        let input = match input {
            Input::Message(message) => Input::Message(message),
            Input::Timeout(timer) => Input::Timeout(timer),
            Input::Payload(turn, draft) => Input::Payload(turn, draft),
            Input::Validated(id, verdict) => Input::Validated(id, verdict),
            Input::Durable(seq) => Input::Durable(seq),
            Input::Stable(sealed) => Input::Stable(sealed),
            Input::Pending(pending) => Input::Pending(pending),
            Input::Ahead(member) => Input::Ahead(member),
            Input::Leaving => Input::Leaving,
            Input::Disconnected(member) => Input::Disconnected(member),
            Input::Collectors(members) => Input::Collectors(members),
            Input::Signed(statement, signature) => Input::Signed(statement, signature),
            Input::View(view) => {
                self.polls.borrow_mut().on_view(&view);
                Input::View(view)
            }
        };
        let outputs = self.engine.step(now, input);
        self.answer(outputs)
    }

    fn status(&self) -> EngineStatus {
        self.engine.status()
    }

    fn view_timer(&self) -> Option<E::Timer> {
        self.engine.view_timer()
    }

    fn suspicion(&self) -> Option<Suspicion> {
        self.engine.suspicion()
    }
}
