//! PBFT with small windows and lagging stable blocks, under random faults.

use crate::common::{hold_every_promise, sample};
use witan_consensus::pbft::PlantedFault;
use witan_testnet::sim::{Attacks, Promise, RuleFault, Scenario, run};
use witan_types::EngineKind;

/// The runs of four validators that have a small window, by ascending seed.
fn small_windows() -> impl Iterator<Item = Scenario> {
    let runs = (1..10_000).map(|seed| Scenario::of(seed, 4).with(EngineKind::Pbft));
    runs.filter(|scenario| scenario.small_window().is_some())
}

#[test]
fn small_windows_and_lagging_ledgers_violate_no_invariant() {
    let attacked = small_windows().take(12).map(|scenario| scenario.under(Attacks::Drawn));
    hold_every_promise(sample(small_windows().take(18).chain(attacked)));
}

/// About one run in thirty finds it, so the search does not depend on particular seeds.
#[test]
fn a_vote_beyond_the_window_is_detected_under_random_faults() {
    let rule_fault = Some(RuleFault::Pbft(PlantedFault::VoteBeyondWindow));
    let violation = |scenario: Scenario| {
        let found = run(&Scenario { rule_fault, ..scenario.clone() }).unwrap().violation?;
        Some((scenario, found))
    };
    let (scenario, found) = small_windows().take(500).find_map(violation).expect("no seed finds the fault");
    println!("found first at seed {}", scenario.seed);
    assert_eq!(found.promise, Promise::Innocence, "{}", found.what);
    assert!(found.what.ends_with("a commit and a view change that hides it"), "{}", found.what);
    hold_every_promise(vec![scenario]);
}
