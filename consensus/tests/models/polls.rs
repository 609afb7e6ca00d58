//! Properties that check, in every engine's model, that strict reads are never stale. A reader polls a quorum for
//! [`marks`]: the height (in HotStuff, the round) that each member tells the reader to wait for.
//!
//! A read may begin in any state, and each member may answer in any later state. Modelling the reader would multiply
//! the states, so each model instead defines a *floor*, a lower bound on a member's marks. The checker verifies:
//!
//! 1. No step lowers a floor.
//! 2. No mark is below its member's floor.
//! 3. If any quorum answers with its floors, the required mark covers every final block.
//!
//! By 1 and 2, a member's answer is at least the floor that the member had when the read began. Higher answers never
//! lower the required mark, so by 3 the read is fresh. This argument holds for any floors that pass the checks, so
//! their definition need not be trusted.
//!
//! The models rely on two facts about [`marks::required`], which `tests/marks.rs` checks: neither raising an answer nor
//! omitting an answer lowers the required mark. It therefore suffices to check one poll, in which all members answer
//! and any Byzantine member answers 0.

use stateright::{Model, Property};
use witan_consensus::marks::{self, Mark};

/// Name of the property that [`Polled::floors`] are true lower bounds: they never decrease, and no member gives a
/// reader an answer below its bound.
pub const FLOORS: &str = "no mark falls below a floor that its member had";
/// Name of the property that a strict read waits for every block that was final when the read began.
pub const FRESH: &str = "every poll requires every final block";

/// Each honest member's *mark*: the height (in HotStuff, the round) that the member tells a reader to wait for.
pub type Marks = [Mark; 3];

/// A deliberate bug in the protocol for linearizable reads. Each model implements the bugs that apply to its engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// A member tells readers to wait only for its newest decided block, and ignores undecided blocks.
    DecidedMarks,
    /// A reader collects one answer fewer than a quorum. That leaves f + 1 answers in the BFT engines, a minority in
    /// Raft and Paxos, and all but one of a view's members in primary-backup.
    TooFewMarks,
    /// A reader asks only a deposed leader for its decided height, instead of polling a quorum.
    TrustsDeposedLeader,
    /// A reader asks only the newest leader for its decided height, instead of polling a quorum.
    TrustsNewLeader,
    /// Primary-backup: a reader collects only one answer. In this engine, one member's signature is enough to certify
    /// an execution result. The bug applies that quorum size to reads too.
    SealQuorum,
    /// PBFT: when answering a reader, a member ignores its commit votes from earlier views.
    CurrentViewOnly,
    /// HotStuff: when answering a reader, a member ignores its order votes (the second voting phase).
    OrderVoteKeepsMark,
    /// HotStuff: when answering a reader, a member counts its second-phase (order) votes but not its first-phase votes.
    VoteKeepsMark,
}

/// A model that also checks linearizable reads, in which a reader polls the members for a height or round to wait for.
pub trait Polled: Model {
    /// Whether to check linearizable reads. False when a consensus rule is deliberately broken, because that run looks
    /// only for a fork.
    fn is_polled(&self) -> bool;

    /// The deliberate bug in the read protocol, if any.
    fn mistake(&self) -> Option<Mistake>;

    /// The height or round that each honest member tells a reader to wait for, as `Engine::mark` does.
    fn marks(&self, state: &Self::State) -> Marks;

    /// For each member, a lower bound on the height or round that the member tells a reader to wait for. The bound
    /// holds in `state` and in every later state.
    fn floors(&self, state: &Self::State) -> Marks;

    /// Whether any step on the way to `state` [lowered a bound](Polled::lowers_a_floor) on the height or round that a
    /// member tells readers to wait for.
    fn has_floor_fallen(state: &Self::State) -> bool;

    /// The lowest height or round that any reader could end up waiting for, given the honest members' `answers`.
    fn required(&self, state: &Self::State, answers: Marks) -> Option<Mark>;

    /// The height (in HotStuff, the round) of the newest final block, or 0. Heights and rounds increase along the
    /// chain, so a reader that waits for this value sees every final block.
    fn newest_final(&self, state: &Self::State) -> Mark;

    /// Whether the step from `last` to `next` lowers any of the bounds in [`Polled::floors`]. Models keep the result as
    /// a flag in their state. A correct model never sets the flag, so the flag does not enlarge the state space.
    fn lowers_a_floor(&self, last: &Self::State, next: &Self::State) -> bool {
        self.is_polled() && !are_at_least(self.floors(next), self.floors(last))
    }

    /// The number of members that must answer a reader.
    fn marks_needed(&self, quorum: usize) -> usize {
        match self.mistake() {
            Some(Mistake::TooFewMarks) => (quorum - 1).max(1),
            Some(Mistake::SealQuorum) => 1,
            _ => quorum,
        }
    }

    /// Implements [`Polled::required`] for three honest members and a Byzantine member. The Byzantine member answers 0,
    /// which is the answer most likely to cause a stale read.
    fn required_with_liar(&self, answers: Marks) -> Option<Mark> {
        marks::required(answers.into_iter().chain([0]), self.marks_needed(3))
    }

    /// Adds the strict-read properties to the model's own `properties`.
    fn with_polls(&self, mut properties: Vec<Property<Self>>) -> Vec<Property<Self>> {
        if self.is_polled() {
            properties.extend([
                Property::always(FLOORS, keeps_floors),
                Property::always(FRESH, is_fresh),
                Property::sometimes("a poll requires just a final block that a member lacks", is_tight),
            ]);
        }
        properties
    }
}

fn are_at_least(marks: Marks, bounds: Marks) -> bool {
    marks.iter().zip(&bounds).all(|(mark, bound)| mark >= bound)
}

fn keeps_floors<M: Polled>(model: &M, state: &M::State) -> bool {
    !M::has_floor_fallen(state) && are_at_least(model.marks(state), model.floors(state))
}

/// Whether a linearizable read that begins in `state` waits for every final block. Members normally answer with their
/// lower bounds ([`Polled::floors`]), which is the worst case. When a deliberate bug is enabled, members give their
/// actual answers instead. A bound may be lower than any real answer, so a counterexample based on bounds might show a
/// stale read that cannot happen.
fn is_fresh<M: Polled>(model: &M, state: &M::State) -> bool {
    let newest = model.newest_final(state);
    let answers = || if model.mistake().is_some() { model.marks(state) } else { model.floors(state) };
    newest == 0 || model.required(state, answers()).is_none_or(|required| required >= newest)
}

/// Whether a reader waits for exactly the newest final block, although some member still answers 0. The checker must
/// reach such a state. Otherwise [`is_fresh`] might hold for a trivial reason: no block is final, no read completes, or
/// every answer is high.
fn is_tight<M: Polled>(model: &M, state: &M::State) -> bool {
    let marks = model.marks(state);
    if !marks.contains(&0) || marks == [0; 3] {
        return false;
    }
    model.required(state, marks).is_some_and(|required| required > 0 && required == model.newest_final(state))
}

/// Name of the property that a member's answer to a strict read (its mark) can decrease. A model in which this happens
/// needs a separate lower bound on future answers, [`Polled::floors`].
pub const FALLS: &str = "a member's mark falls, and a block is final";
