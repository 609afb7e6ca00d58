//! Reporting of equivocating validators and of the forks that they cause.

use super::*;
use crate::api::backend::diagnosis::explain::collect::accused;
use crate::api::backend::fixtures::{evidence_of, genesis};

#[test]
fn an_equivocator_is_reported_with_the_latest_evidence_and_the_node_stays_ready() {
    let hour = 3_600_000;
    let evidence = [
        evidence_of(0, "two votes in a round", hour),
        evidence_of(1, "two results of one block", 2 * hour),
        evidence_of(0, "two proposals in a round", 3 * hour),
    ];
    let caught = Situation {
        accused: accused(&witan_ledger::Directory::first(&genesis()), evidence.to_vec(), 6 * hour),
        ..well()
    };
    check([(
        caught.clone(),
        true,
        &["ACCUSED", "ACCUSED"],
        "n2 equivocated: it signed two proposals in a round in group 1, 3 hours ago. Run `witan chain \
         evidence` against n0 to see both messages.",
    )]);
    let named: Vec<Vec<String>> = explain(&caught).findings.into_iter().map(|found| found.nodes).collect();
    assert_eq!(named, [["n2"], ["n3"]]);
}

#[test]
fn a_node_whose_chain_a_quorum_contradicts_is_not_ready() {
    let mut forked = well();
    forked.groups[1].contradicted = true;
    forked.groups[1].stalled = Duration::from_secs(42);
    check([(
        forked,
        false,
        &["FORKED"],
        "n0 is at block 12 of group 1, but a quorum has sealed a block that does not extend it: the chain \
         has forked.",
    )]);
}
