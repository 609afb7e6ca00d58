//! Simulated networks whose shape follows from the seed.

use crate::common::{first_violation, hold_every_promise, sample};
use witan_testnet::sim::{Epochs, Plan, Promise, Report, Scenario};

#[test]
fn networks_of_any_shape_keep_their_mirrors_true_and_recover() {
    let reports = hold_every_promise(sample((1..=23).map(Scenario::of_any_shape)));
    assert!(reports.iter().any(|it| it.reads.mirrored_changes > 0));
}

/// In seed 341, old signing markers keep most founders of a shard from voting. In seed 397, a member returns with an
/// unsealed block that depends on a dropped one. In seed 735, a restored shard has no member left. In seed 774, a node
/// starts with a shard that a recovery is about to drop.
#[test]
fn rare_aftermaths_of_a_recovery_end_well() {
    hold_every_promise([341, 397, 735, 774].map(Scenario::of_any_shape).into());
}

#[test]
fn a_mutant_that_trusts_a_stale_copy_of_another_shard_is_caught() {
    let report = first_violation("a recovery without witnesses", 61, |seed| {
        let mut scenario = Scenario::of_any_shape(seed);
        if let Plan::Epochs(epochs, _) = &mut scenario.plan {
            *epochs = Epochs::RecoveringUnwitnessed;
        }
        scenario
    });
    let violation = report.violation.as_ref().unwrap();
    assert!(
        violation.promise == Promise::Serializability
            && violation.what.contains("has acted on a dropped block"),
        "{report}"
    );
    hold_every_promise(vec![Scenario::of_any_shape(report.seed)]);
}

/// `make sim SWEEP=shapes` runs it with a thousand seeds, which must meet every kind of situation.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_SHAPE_SEEDS", "24..30", Scenario::of_any_shape);
    let count = |has: fn(&Report) -> bool| reports.iter().filter(|it| has(it)).count();
    let runs = [
        ("mirrors compared at rest", count(|it| it.reads.compared_mirrors > 0)),
        ("shard numbers above 64", count(|it| it.moves.added_shards > 64)),
        ("shard numbers above 240", count(|it| it.moves.added_shards > 240)),
        ("recoveries beside nodes that were down", count(|it| it.recoveries.beside_down_nodes > 0)),
        ("recoveries refused for lack of witnesses", count(|it| it.recoveries.unwitnessed > 0)),
        ("restores", count(|it| it.recoveries.restores > 0)),
    ];
    println!("runs with {runs:?}");
    assert!(reports.len() < 500 || runs.iter().all(|(_, count)| *count > 0));
}
