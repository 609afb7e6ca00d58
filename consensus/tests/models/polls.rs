//! The poll rule of strict reads ([`marks`]), as properties of every engine's model.
//!
//! A read may begin in any state, and each member may answer in any later one. A reader in the state would multiply the
//! states, so each model names a *floor* for every member instead, and the checker verifies three things:
//!
//! 1. No step lowers a floor.
//! 2. No mark is below its member's floor.
//! 3. The floors of every quorum require every final block.
//!
//! By 1 and 2, an answer is at least its member's floor when the read began. Higher answers never require less, so by 3 the
//! read is fresh. The argument holds for any floors that pass, so they need not be trusted.
//!
//! `tests/marks.rs` checks the two facts about [`marks::required`] that this uses: it is monotonic, and no quorum requires
//! less than all members together. A Byzantine member therefore does most harm by answering 0.

use stateright::{Model, Property};
use witan_consensus::marks::{self, Mark};

/// Name of the property that conditions 1 and 2 hold.
pub const FLOORS: &str = "no mark falls below a floor that its member had";
/// Name of the property that condition 3 holds.
pub const FRESH: &str = "every poll requires every final block";

/// One mark for each honest member.
pub type Marks = [Mark; 3];

/// A mistake in the poll rule. Each model has those that apply to its engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mistake {
    /// A mark is the newest block that its member has decided.
    DecidedMarks,
    /// A reader needs one mark fewer than a quorum: f + 1, a minority, or all of a view but one.
    TooFewMarks,
    /// A reader trusts the decided height of a leader that has a successor.
    TrustsDeposedLeader,
    /// A reader trusts the decided height of the newest leader.
    TrustsNewLeader,
    /// Primary-backup: a reader needs as many marks as a seal has signatures, which is one.
    SealQuorum,
    /// PBFT: a mark counts only the commits of the current view.
    CurrentViewOnly,
    /// HotStuff: only votes raise a mark.
    OrderVoteKeepsMark,
    /// HotStuff: only order votes raise a mark.
    VoteKeepsMark,
}

/// A model whose members are polled.
pub trait Polled: Model {
    /// False if a rule of consensus is broken, and the search is for a fork alone.
    fn is_polled(&self) -> bool;

    /// The mistake in the poll rule, if any.
    fn mistake(&self) -> Option<Mistake>;

    /// The result of `Engine::mark` at each honest member.
    fn marks(&self, state: &Self::State) -> Marks;

    /// A bound on each member's present and future marks.
    fn floors(&self, state: &Self::State) -> Marks;

    /// Whether a step on the way to this state [lowered a floor](Polled::lowers_a_floor).
    fn has_floor_fallen(state: &Self::State) -> bool;

    /// The least that any reader requires, given these honest answers.
    fn required(&self, state: &Self::State, answers: Marks) -> Option<Mark>;

    /// The mark of the newest final block, or 0. Final blocks form one chain along which marks ascend, so a ledger that has
    /// reached it holds them all.
    fn newest_final(&self, state: &Self::State) -> Mark;

    /// Every step records this in its state. It is never true in a correct model, so it adds no states.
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

    /// The model's own properties, and those of polls.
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

/// A mutant answers with its marks, so that a counterexample is a stale read and not just a floor that is too low.
fn is_fresh<M: Polled>(model: &M, state: &M::State) -> bool {
    let newest = model.newest_final(state);
    let answers = || if model.mistake().is_some() { model.marks(state) } else { model.floors(state) };
    newest == 0 || model.required(state, answers()).is_none_or(|required| required >= newest)
}

/// [`is_fresh`] would also hold if nothing were final, no poll ended, or every mark were high.
fn is_tight<M: Polled>(model: &M, state: &M::State) -> bool {
    let marks = model.marks(state);
    if !marks.contains(&0) || marks == [0; 3] {
        return false;
    }
    model.required(state, marks).is_some_and(|required| required > 0 && required == model.newest_final(state))
}

/// Name of the property that shows why marks are not their own floors.
pub const FALLS: &str = "a member's mark falls, and a block is final";
