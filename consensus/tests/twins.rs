//! Twins tests, in which one validator runs as two instances with the same key. The tests try every sequence of network
//! partitions over a few rounds. The chain may fork only if a deliberate bug is enabled.

use crate::common::stage::Staged;
use crate::common::twins::{Partings, Schedules, play_all};
use witan_consensus::hotstuff::{self, HotStuff};
use witan_consensus::pbft::{self, Pbft};

/// The number of message delays in a HotStuff round: one each for the proposal, the votes and the order votes. The
/// tests fire the round timers after these delays.
const ROUND: usize = 3;

/// Schedules that run three whole PBFT views. Each view takes four message delays, one each for the `NewView`, the
/// pre-prepares, the prepares and the commit votes.
const WHOLE_VIEWS: Schedules<'_> = Schedules { waves: &[4; 3], after: 1, partings: Partings::All };

/// PBFT schedules with four successive network partitions, of which the first two last less than a view. The first
/// partition ends with commit votes in flight, and the second lets only some of those votes through. A single member
/// may thus decide a block, which later views must preserve.
const VIEWS_CUT_SHORT: Schedules<'_> =
    Schedules { waves: &[2, 1, 4, 4], after: 0, partings: Partings::OfTwins };

/// Asserts that no schedule forks the chain, and that at least one decides a block.
fn no_schedule_forks<E: Staged + Clone>(schedules: Schedules<'_>) {
    let played = play_all::<E>(schedules, None);
    println!("{schedules:?}: {played:?}");
    assert_eq!(played.forked, 0, "{played:?}");
    assert!(played.decided > 0, "some schedule decides something: {played:?}");
}

/// Asserts that some schedule forks the chain under the mutant `fault`.
fn some_schedule_forks<E: Staged + Clone>(schedules: Schedules<'_>, fault: E::Fault) {
    let played = play_all::<E>(schedules, Some(fault));
    println!("{schedules:?}: {played:?}");
    assert!(played.forked > 0, "{played:?}");
}

#[test]
fn no_schedule_of_three_rounds_forks_hotstuff() {
    no_schedule_forks::<HotStuff>(Schedules { waves: &[ROUND; 3], after: 1, partings: Partings::All });
}

#[test]
fn no_schedule_of_four_rounds_that_parts_the_twins_forks_hotstuff() {
    no_schedule_forks::<HotStuff>(Schedules { waves: &[ROUND; 4], after: 1, partings: Partings::OfTwins });
}

#[test]
fn the_enumeration_finds_order_votes_after_a_time_out() {
    let schedules = Schedules { waves: &[ROUND; 3], after: 1, partings: Partings::All };
    some_schedule_forks::<HotStuff>(schedules, hotstuff::PlantedFault::OrderVoteAfterTimeout);
}

#[test]
fn no_schedule_of_three_views_forks_pbft() {
    no_schedule_forks::<Pbft>(WHOLE_VIEWS);
}

#[test]
fn no_schedule_of_views_cut_short_that_parts_the_twins_forks_pbft() {
    no_schedule_forks::<Pbft>(VIEWS_CUT_SHORT);
}

#[test]
fn the_enumeration_finds_view_changes_that_omit_commits() {
    some_schedule_forks::<Pbft>(WHOLE_VIEWS, pbft::PlantedFault::ViewChangeForgets);
}

#[test]
fn the_enumeration_finds_one_certificate_taken_for_all_heights() {
    some_schedule_forks::<Pbft>(VIEWS_CUT_SHORT, pbft::PlantedFault::OneCertificateForAll);
}
