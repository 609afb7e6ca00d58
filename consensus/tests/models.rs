//! Exhaustive model checking of the safety rules. Each model calls an engine's production `rules.rs` and leaves all
//! other choices to an adversary. Unlike a simulation, it visits every state, but only for a few members and rounds.
//!
//! To show that a model can detect bugs, it also runs with each rule broken in turn, and must then find a fork.
//!
//! The engines' models also check strict reads, in which a reader polls a quorum to learn which height to wait for
//! ([`polls`]). When the rule for these polls is broken, the model must find a stale read.
//!
//! ```sh
//! cargo test -p witan-consensus --test all models -- --nocapture             # prints how many states there are
//! WITAN_MODEL_SOAK=1 cargo test --release -p witan-consensus --test all never_forks -- --nocapture
//! ```

pub mod commit;
pub mod hotstuff;
pub mod paxos;
pub mod pbft;
pub mod pbft_window;
pub mod polls;
pub mod primary_backup;
pub mod raft;
pub mod witness;

use stateright::{Checker, Model};
use std::fmt::Debug;
use std::hash::Hash;

/// Name of the property that must hold in every model.
pub const AGREEMENT: &str = "no two conflicting blocks are final";

/// Whether to check larger instances of the models, which takes minutes.
pub fn is_soak() -> bool {
    std::env::var_os("WITAN_MODEL_SOAK").is_some()
}

/// Explores all states, merging symmetric states through `representative`. Asserts that every `always` property holds
/// and that every `sometimes` property is reachable.
pub fn holds<M>(name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    let checker = model.checker().threads(2).symmetry_fn(representative).spawn_dfs().join();
    let (states, depth) = (checker.unique_state_count(), checker.max_depth());
    println!("{name}: {states} states, at most {depth} steps deep");
    checker.assert_properties();
}

/// Asserts that the model can fork, and prints the trace.
pub fn forks<M>(name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    violates(AGREEMENT, name, model, representative);
}

/// Asserts that the model allows a stale read, and prints the trace.
pub fn reads_stale<M>(name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    violates(polls::FRESH, name, model, representative);
}

/// Asserts that `property` has a counterexample, and prints the trace.
pub fn violates<M>(property: &'static str, name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    let found = stateright::HasDiscoveries::AnyOf([property].into());
    let checker =
        model.checker().threads(2).symmetry_fn(representative).finish_when(found).spawn_dfs().join();
    let path = checker.discovery(property).unwrap_or_else(|| panic!("{name}: \"{property}\" still holds"));
    let steps: Vec<String> = path.into_actions().iter().map(|action| format!("{action:?}")).collect();
    let states = checker.unique_state_count();
    println!("{name}: \"{property}\" fails after {states} states, by {}", steps.join("; "));
}
