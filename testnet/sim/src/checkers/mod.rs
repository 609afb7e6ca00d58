//! The invariants that the simulator checks ([`Promise`]) and their checkers.
//!
//! Checkers observe replicas from outside and share no state with them.

mod agreement;
mod bounds;
pub(crate) mod chain;
mod conservation;
mod durability;
mod fairness;
mod innocence;
mod liveness;
mod locking;
mod order;
pub(crate) mod recorder;
mod seals;
#[cfg(test)]
mod tests;
mod write_ahead;

pub(crate) use agreement::Agreement;
pub(crate) use bounds::{Bounds, MEMPOOL};
pub(crate) use conservation::Conservation;
pub(crate) use durability::Durability;
pub(crate) use fairness::Fairness;
pub(crate) use innocence::Innocence;
pub(crate) use liveness::{Liveness, Standing};
pub(crate) use locking::Locking;
pub(crate) use order::Order;
pub(crate) use seals::Seals;
pub(crate) use write_ahead::WriteAhead;

pub(crate) use witan_checks::Promise;

/// A violated invariant, with a description of the observation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Broken {
    pub(crate) promise: Promise,
    pub(crate) what: String,
}

/// The result of a check.
pub(crate) type Verdict = Result<(), Broken>;

/// Returns `Ok` if `holds`, otherwise a violation of `promise` described by `what`.
pub(crate) fn holds(promise: Promise, holds: bool, what: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(Broken { promise, what: what() }) }
}
