//! Bounded adds, against every order of commits and aborts.

use super::*;

/// A delta with its bounds. Beyond ±9 they cannot be reached.
type Add = (i128, i128, i128);

/// Whether an add keeps its bounds, for each subset of the others that may commit before it.
fn results(start: i128, (delta, min, max): Add, others: &[Add]) -> Vec<bool> {
    let deltas: Vec<i128> = others.iter().map(|other| other.0).collect();
    model::subset_sums(&deltas).iter().map(|sum| (min..=max).contains(&(start + sum + delta))).collect()
}

fn is_safe(start: i128, adds: &[Add]) -> bool {
    (0..adds.len())
        .all(|at| !results(start, adds[at], &[&adds[..at], &adds[at + 1..]].concat()).contains(&false))
}

#[test]
fn adds_share_a_key_exactly_if_every_bound_holds_in_every_order() {
    let bounds = [(0, 99), (-99, 2), (0, 3), (1, 1), (-99, 99)];
    let adds: Vec<Add> = (-2..=2).flat_map(|delta| bounds.map(|(min, max)| (delta, min, max))).collect();
    let size = adds.len();
    for (start, case) in (-1..=3).flat_map(|start| (0..size.pow(3)).map(move |case| (start, case))) {
        let (mut table, mut held) = (table(), Vec::new());
        for number in 0..3 {
            let next @ (delta, min, max) = adds[case / size.pow(number) % size];
            let is_plain = (min, max) == (-99, 99);
            let mode = if is_plain { add(delta) } else { Mode::BoundedAdd { delta: delta.into(), min, max } };
            let outcome = table.take(&request(number, &[("n", mode)]), &count(start), GENESIS_MS).unwrap();
            if matches!(outcome, Outcome::Impossible { .. }) {
                assert!(!results(start, next, &held).contains(&true), "{start} {held:?} {next:?}");
            }
            held.push(next);
            assert_eq!(outcome == Outcome::Granted, is_safe(start, &held), "{start} {held:?}");
            if outcome != Outcome::Granted {
                break;
            }
        }
    }
}
