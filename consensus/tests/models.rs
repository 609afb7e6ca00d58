//! Models of the safety rules, explored to the last state: each calls the production rules (`rules.rs` of an engine) and
//! lets an adversary do everything else. Where a simulation samples, a model of a few members and rounds is exhausted.
//!
//! A model that sees nothing would pass as well, so each also runs with rules broken one by one, and must find the fork.
//! The engines' models also check the rule of strict reads ([`polls`]), and must find a stale read under its mutants.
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

/// Whether to explore the larger setting, which takes minutes.
pub fn is_soak() -> bool {
    std::env::var_os("WITAN_MODEL_SOAK").is_some()
}

/// Explores everything, one state for all that differ only in who is who. Everything that should be possible must be,
/// and agreement must hold.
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

/// Looks for a fork, and shows the way to it.
pub fn forks<M>(name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    violates(AGREEMENT, name, model, representative);
}

/// Looks for a stale read, and shows the way to it.
pub fn reads_stale<M>(name: &str, model: M, representative: fn(&M::State) -> M::State)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + Send + Sync + PartialEq,
    M::Action: Clone + Debug + Send + Sync + PartialEq,
{
    violates(polls::FRESH, name, model, representative);
}

/// Looks for a counterexample to a property, and shows it.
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
