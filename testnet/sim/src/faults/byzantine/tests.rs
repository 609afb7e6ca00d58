//! Selection of Byzantine validators and routing between twins.

use super::*;
use crate::scenario::Attacks;
use crate::world::Delivery;
use std::collections::BTreeSet;

#[test]
fn twins_have_disjoint_audiences() {
    let twins = Twins::new(5, [1].into_iter(), 5);
    assert_eq!((twins.twin_of(1), twins.home(5), twins.home(2)), (Some(5), 1, 2));
    for now in [0, 2_000_000, 9_000_000] {
        assert_eq!(twins.route(now, 1, 5, Delivery::OneWay), None);
        for node in [0, 2, 3] {
            let delay = [1, 5].map(|twin| twins.route(now, twin, node, Delivery::OneWay).is_some());
            assert!(delay[0] != delay[1], "node {node} hears one of the two");
            let hearer = twins.route(now, node, 1, Delivery::OneWay).unwrap();
            assert_eq!(hearer == 5, delay[1], "and talks to that one");
        }
    }
}

#[test]
fn twelve_consecutive_seeds_cover_every_attack_within_the_fault_threshold() {
    for (nodes, most) in [(4, 1), (7, 2)] {
        let attackers = |seed| Scenario::of(seed, nodes).under(Attacks::Drawn).attackers();
        assert!((1..=40).all(|seed| attackers(seed).len() == most));
        let played: BTreeSet<Attack> = (12..=23).flat_map(|seed| attackers(seed).into_values()).collect();
        assert_eq!(played, BTreeSet::from(Attack::ALL));
    }
    assert!(Scenario::of(1, 7).attackers().is_empty());
}
