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

/// Name of the property that [`Polled::floors`] never decrease and never exceed the members' marks.
pub const FLOORS: &str = "no mark falls below a floor that its member had";
/// Name of the property that a strict read waits for every block that was final when the read began.
pub const FRESH: &str = "every poll requires every final block";

/// One mark for each honest member.
pub type Marks = [Mark; 3];

/// A mutant of the poll rule. Each model implements the mutants that apply to its engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// A member reports its newest decided block as its mark.
    DecidedMarks,
    /// A reader waits for `quorum - 1` marks. Depending on the engine, that is f + 1, a minority, or all but one of a
    /// view's members.
    TooFewMarks,
    /// A reader trusts the decided height of a leader that has a successor.
    TrustsDeposedLeader,
    /// A reader trusts the decided height of the newest leader.
    TrustsNewLeader,
    /// Primary-backup: a reader waits for only one mark, because one signature suffices to certify an execution result.
    SealQuorum,
    /// PBFT: a mark counts only the commit votes of the current view.
    CurrentViewOnly,
    /// HotStuff: only votes raise a mark.
    OrderVoteKeepsMark,
    /// HotStuff: only order votes raise a mark.
    VoteKeepsMark,
}

/// A model whose members are polled.
pub trait Polled: Model {
    /// Whether to check strict reads. False under a consensus mutant, where the search is only for a fork.
    fn is_polled(&self) -> bool;

    /// The mistake in the poll rule, if any.
    fn mistake(&self) -> Option<Mistake>;

    /// The result of `Engine::mark` at each honest member.
    fn marks(&self, state: &Self::State) -> Marks;

    /// A lower bound on each member's current and future marks.
    fn floors(&self, state: &Self::State) -> Marks;

    /// Whether a step on the way to this state [lowered a floor](Polled::lowers_a_floor).
    fn has_floor_fallen(state: &Self::State) -> bool;

    /// The lowest mark that any reader could require, given these answers from the honest members.
    fn required(&self, state: &Self::State, answers: Marks) -> Option<Mark>;

    /// The mark of the newest final block, or 0. Marks increase along the chain, so a ledger that has reached this mark
    /// holds every final block.
    fn newest_final(&self, state: &Self::State) -> Mark;

    /// Whether a step lowers any of the [`Polled::floors`]. In a correct model the result is always false, so storing
    /// it adds no states.
    fn lowers_a_floor(&self, last: &Self::State, next: &Self::State) -> bool {
        self.is_polled() && !are_at_least(self.floors(next), self.floors(last))
    }

    /// The number of marks that a reader waits for.
    fn marks_needed(&self, quorum: usize) -> usize {
        match self.mistake() {
            Some(Mistake::TooFewMarks) => (quorum - 1).max(1),
            Some(Mistake::SealQuorum) => 1,
            _ => quorum,
        }
    }

    /// [`Polled::required`] for four members, of which the Byzantine one answers 0.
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

/// Whether a strict read that begins in `state` waits for every final block, even if members answer with their lower
/// bounds ([`Polled::floors`]). Under a mutant, members answer with their actual marks, so that a counterexample is a
/// real stale read and not just a loose bound.
fn is_fresh<M: Polled>(model: &M, state: &M::State) -> bool {
    let newest = model.newest_final(state);
    let answers = || if model.mistake().is_some() { model.marks(state) } else { model.floors(state) };
    newest == 0 || model.required(state, answers()).is_none_or(|required| required >= newest)
}

/// Whether a poll requires exactly the newest final block while some member's mark is still 0. Reaching such a state
/// shows that [`is_fresh`] does not hold merely because no block is final, no poll completes, or all marks are high.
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
