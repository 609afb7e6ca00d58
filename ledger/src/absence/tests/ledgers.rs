//! Searches for an expired transaction in ledgers that lag, prune and exchange slots.

use crate::absence::{Finding, Findings, Subject, Verdict, decide, searches};
use crate::fixtures::network::Network;
use crate::fixtures::put;
use crate::moves::Role;
use crate::{Directory, MemoryStore, Store as _};
use std::collections::BTreeSet;
use std::sync::Arc;
use witan_types::{GroupId, IdentifiedTransaction, SignedTransaction};

/// The ledgers of the root group and of shards 1 and 2 at one moment.
struct Moment {
    directory: Arc<Directory>,
    stores: [MemoryStore; 3],
}

fn moment(network: &mut Network) -> Moment {
    (0..3).for_each(|id| network.flush(id));
    let stores = [0, 1, 2].map(|id| network.ledger(id).store().clone());
    Moment { directory: Arc::clone(network.ledger(0).directory()), stores }
}

/// The verdict of a node whose replica of each group is at a different moment.
fn verdict(network: &Network, at: [&Moment; 3], tx: &SignedTransaction) -> Verdict {
    let parameters = network.ledger(0).parameters();
    let mut findings = Vec::new();
    for (group, search) in searches((&at[0].directory, &at[0].stores[0]), parameters, subject(tx)) {
        let store = &at[group.0 as usize].stores[group.0 as usize];
        findings.push(Findings { list: vec![search.run(store, parameters.max_tx_lifetime_ms)], needed: 1 });
    }
    decide(&findings)
}

fn subject(tx: &SignedTransaction) -> Subject {
    Subject::from(&IdentifiedTransaction::from(tx.clone()))
}

fn pass(network: &mut Network, time_ms: u64) {
    network.now_ms += time_ms;
    (0..3).for_each(|id| drop(network.block(id, Vec::new())));
}

fn pruned(mut moment: Moment) -> Moment {
    moment.stores.iter_mut().for_each(|store| store.prune(store.tip().unwrap(), &BTreeSet::new()));
    moment
}

#[test]
fn no_mix_of_lagging_and_pruned_replicas_denies_a_transaction_that_ran() {
    let mut network = Network::start();
    let ops = vec![put(&network.key(1, "k"), "v")];
    let (mut moments, mut executed, mut unsent) = (vec![moment(&mut network)], Vec::new(), Vec::new());
    for (from, to) in [(1, 2), (2, 1)] {
        executed.push(network.run(from, ops.clone()));
        unsent.push(network.signed(ops.clone()));
        network.move_all(from, to);
        while network.ledger(0).directory().active_moves().next().is_some() {
            moments.push(moment(&mut network));
            (0..2).for_each(|_| network.round());
        }
    }
    executed.push(network.run(1, ops));
    pass(&mut network, 2_000);
    let (last, forgetful) = (moment(&mut network), pruned(moment(&mut network)));
    for tx in &unsent {
        assert_eq!(verdict(&network, [&last; 3], tx), Verdict::NeverRan);
        assert!(matches!(verdict(&network, [&last, &last, &forgetful], tx), Verdict::Pruned(_)));
    }
    moments.extend([last, forgetful]);
    for root in &moments {
        for (one, two) in moments.iter().flat_map(|one| moments.iter().map(move |two| (one, two))) {
            assert!(executed.iter().all(|tx| verdict(&network, [root, one, two], tx) != Verdict::NeverRan));
        }
    }
}

#[test]
fn moves_and_pruning_before_a_transactions_lifetime_do_not_matter() {
    let mut network = Network::start();
    let early = moment(&mut network);
    network.move_all(1, 2);
    network.until_settled();
    let floor = network.ledger(2).tip().height;
    pass(&mut network, 3_600_000);
    let unsent = network.signed(vec![put(&network.key(1, "k"), "v")]);
    pass(&mut network, 2_000);
    let mut last = moment(&mut network);
    last.stores[2].prune(floor, &BTreeSet::new());
    assert_eq!(verdict(&network, [&last, &early, &last], &unsent), Verdict::NeverRan);
}

#[test]
fn a_cross_shard_transaction_that_is_pending_past_its_expiry_is_recorded() {
    let mut network = Network::start();
    let tx = network.run(1, vec![put(&network.key(1, "a"), "v"), put(&network.key(2, "b"), "v")]);
    pass(&mut network, 1_100);
    let Moment { directory, stores } = moment(&mut network);
    assert!(stores[1].find_transaction(&tx.id()).is_none());
    let parameters = network.ledger(0).parameters();
    let search = searches((&directory, &stores[0]), parameters, subject(&tx))[&GroupId(1)];
    assert_eq!(search.run(&stores[1], parameters.max_tx_lifetime_ms), Finding::Recorded);
}

#[test]
fn a_target_whose_clock_is_behind_cannot_run_what_expired_before_the_move() {
    let mut network = Network::start();
    network.slow = Some(2);
    let tx = network.signed(vec![put(&network.key(1, "k"), "v")]);
    pass(&mut network, 2_000);
    let before = moment(&mut network);
    assert_eq!(verdict(&network, [&before; 3], &tx), Verdict::NeverRan);
    network.move_all(1, 2);
    network.until(|it| it.ledger(2).transfers().any(|it| matches!(it.role, Role::Verified { .. })));
    assert!(network.ledger(2).tip().time_ms < tx.transaction.expires_at_ms);
    assert!(network.block(2, vec![tx]).commit.receipts.is_empty());
}

#[test]
fn an_expiry_at_the_source_of_a_move_does_not_bind_a_slower_target() {
    let mut network = Network::start();
    let ops = vec![put(&network.key(1, "k"), "v")];
    let early = network.run(1, ops.clone());
    network.move_all(1, 2);
    network.until(|it| it.sender(1).is_some());
    pass(&mut network, 2_000);
    network.slow = Some(2);
    let tx = network.signed(ops);
    pass(&mut network, 2_000);
    assert!(subject(&early).expires_everywhere(network.ledger(1)));
    assert!(!subject(&tx).expires_everywhere(network.ledger(1)));
    let during = moment(&mut network);
    assert_eq!(verdict(&network, [&during; 3], &tx), Verdict::Unknown);
    network.until_settled();
    assert_eq!(network.block(2, vec![tx]).commit.receipts.len(), 1);
}
