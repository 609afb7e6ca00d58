//! Channels that a forced recovery of shard 1 has broken, and their repair.

use crate::Store as _;
use crate::fixtures::network::Network;
use crate::fixtures::put;
use crate::moves::MoveStage;
use crate::records::in_doubt;
use crate::value::{FailureReason, TransactionOutcome};
use std::collections::BTreeSet;
use witan_types::action::{MAX_REPAIR_COMMITS, REPAIRS_PROTOCOL};
use witan_types::{Action, Change, ChangeKind, Check, GroupId, Op, SignedTransaction, TxId};

const BOTH_WAYS: [(u32, u32); 2] = [(1, 2), (2, 1)];

impl Network {
    fn with_repairs() -> Network {
        let mut network = Network::with_generations();
        network.allow_repairs();
        (network.checks_restarts, network.lifetime_ms) = (false, 1_000);
        network
    }

    fn allow_repairs(&mut self) {
        self.enact(Action::Upgrade { protocol: REPAIRS_PROTOCOL });
        self.until_settled();
    }

    fn across(&mut self, coordinator: u32, name: &str, checks: Vec<Check>) -> SignedTransaction {
        let ops = [coordinator, 3 - coordinator].map(|id| put(&self.key(id, name), "x"));
        self.checked(checks, ops.into())
    }

    fn begin(&mut self, coordinator: u32, name: &str) -> TxId {
        let tx = self.across(coordinator, name, Vec::new());
        self.block(coordinator, vec![tx]).started[0]
    }

    /// The number of shards that have applied a transaction.
    fn parts(&self, name: &str) -> usize {
        (1..=2).filter(|id| self.entry(&self.key(*id, name)).is_some()).count()
    }

    fn relay(&mut self) {
        for _ in 0..3 {
            BOTH_WAYS.iter().for_each(|(from, to)| self.retransmit(*from, *to));
            (0..4).for_each(|_| self.round());
        }
        self.until_settled();
    }

    fn reports_loss(&self) -> bool {
        let shows = |(from, to): &(u32, u32)| {
            self.unacknowledged(*from, *to).iter().any(|it| self.ledger(*to).shows_loss(it))
        };
        BOTH_WAYS.iter().any(shows)
    }

    /// The position at which a channel must resume, or 0 if its ends agree.
    fn gap(&self, from: u32, to: u32) -> u64 {
        let (sender, consumed) =
            (self.ledger(from).state().channels(), self.ledger(to).consumed(GroupId(from)));
        let kept = sender.acknowledged(GroupId(to))..=sender.sent(GroupId(to));
        if kept.contains(&consumed) { 0 } else { consumed.max(*kept.start()) }
    }

    /// Approves a repair as `witan chain repair` does, and returns the transactions to reconcile.
    fn repair(&mut self) -> Vec<TxId> {
        let (mut commits, mut listed) = (Vec::new(), Vec::new());
        (1..=2).for_each(|id| self.flush(id));
        for (own, other) in BOTH_WAYS {
            let store = self.ledger(own).store();
            let is_committed = |id: &TxId| {
                let found = self.ledger(other).store().find_transaction(id);
                found.is_some_and(|(_, it)| matches!(it.outcome, TransactionOutcome::Applied { .. }))
            };
            commits.extend(in_doubt::prepared(store, GroupId(other)).into_iter().filter(is_committed));
            listed.extend(in_doubt::applied(store, self.ledger(0).directory(), GroupId(other), None).ids);
        }
        commits.truncate(MAX_REPAIR_COMMITS);
        let (outgoing, incoming) = (self.gap(1, 2), self.gap(2, 1));
        self.enact(Action::RepairChannels {
            group: GroupId(1),
            other: GroupId(2),
            outgoing,
            incoming,
            commits,
        });
        listed
    }

    fn assert_connected(&mut self, case: &str) {
        self.relay();
        assert!((1..=2).all(|id| self.ledger(id).locks().next().is_none()), "{case}");
        for (coordinator, name) in [(1, "forth"), (2, "back")] {
            self.begin(coordinator, name);
            self.until_settled();
            assert_eq!(self.parts(name), 2, "{case}");
        }
        assert_eq!((self.reports_loss(), self.gap(1, 2), self.gap(2, 1)), (false, 0, 0), "{case}");
    }

    /// Drops shard 1's part of a transaction that shard 2 has applied.
    fn split(&mut self) -> TxId {
        let backup = self.backup();
        let id = self.begin(1, "split");
        self.until_settled();
        self.restore_group(&backup, 1);
        self.recover(&[1]);
        self.relay();
        id
    }
}

#[test]
fn a_loss_of_any_steps_of_a_transaction_is_reported_listed_and_repaired() {
    let (mut network, mut outcomes) = (Network::with_repairs(), BTreeSet::new());
    let start = network.backup();
    for (coordinator, checks) in
        [(1, vec![]), (2, vec![]), (1, vec![Check::ThreePhase]), (2, vec![Check::ThreePhase])]
    {
        let steps = 6 + 2 * u32::from(!checks.is_empty());
        for (kept, last) in (0..steps).flat_map(|kept| (kept..=steps).map(move |last| (kept, last))) {
            let case = format!("coordinator {coordinator}, {checks:?}, steps {kept}..{last}");
            network.restore(&start);
            let tx = network.across(coordinator, "k", checks.clone());
            let take = |network: &mut Network, step: u32| match step {
                0 => drop(network.block(coordinator, vec![tx.clone()])),
                // The decision's acknowledgement travels with the next message.
                _ if step + 1 == steps => {
                    network.begin(coordinator, "next");
                    network.until_settled();
                }
                _ => drop(network.receive(1 + (coordinator + step + 1) % 2)),
            };
            (0..kept).for_each(|step| take(&mut network, step));
            let backup = network.backup();
            (kept..last).for_each(|step| take(&mut network, step));
            network.restore_group(&backup, 1);
            let is_broken = network.gap(1, 2) + network.gap(2, 1) > 0;
            network.recover(&[1]);
            network.relay();
            network.begin(1, "meanwhile");
            network.relay();
            assert_eq!(network.reports_loss(), is_broken, "{case}");

            let (before, listed) = (network.parts("k"), network.repair());
            network.assert_connected(&case);
            assert_eq!(network.parts("meanwhile"), if is_broken { 0 } else { 2 }, "{case}");
            assert!(network.parts("k") != 1 || listed.contains(&tx.id()), "{case}");
            outcomes.insert((is_broken, before, network.parts("k")));
        }
    }
    assert!(
        outcomes.is_superset(&[(false, 2, 2), (true, 0, 0), (true, 1, 1), (true, 1, 2)].into()),
        "{outcomes:?}"
    );
}

#[test]
fn a_repair_of_intact_channels_splits_no_running_transaction() {
    for steps in 0..4 {
        let mut network = Network::with_repairs();
        network.begin(1, "k");
        (0..steps).for_each(|step| drop(network.receive(2 - step % 2)));
        network.enact(plain_repair(1, 2));
        network.cut.extend(BOTH_WAYS);
        network.round();
        network.cut.clear();
        network.assert_connected("intact");
        assert_eq!(network.parts("k"), 2, "after {steps} steps");
    }
}

#[test]
fn many_orphans_are_released_even_if_their_coordinator_resumes_late() {
    let mut network = Network::with_repairs();
    let backup = network.backup();
    let list = (0..300).map(|number| network.across(1, &format!("k{number}-"), Vec::new())).collect();
    network.block(1, list);
    network.receive(2);
    network.restore_group(&backup, 1);
    network.take_messages(2, 1);
    network.recover(&[1]);
    network.until_settled();
    // The coordinator answers these votes with aborts, which the participant skips.
    network.relay();
    assert_eq!(network.ledger(2).locks().count(), 300);
    network.checks_restarts = true;
    network.cut.insert((0, 1));
    network.repair();
    network.relay();
    network.cut.clear();
    network.assert_connected("late");
}

#[test]
fn a_full_list_of_commits_releases_no_other_transaction() {
    let mut network = Network::with_repairs();
    let names: Vec<String> = (0..300).map(|number| format!("k{number}-")).collect();
    let list = names.iter().map(|name| network.across(2, name, Vec::new())).collect();
    network.block(2, list);
    network.receive(1);
    let backup = network.backup();
    network.until_settled();
    network.restore_group(&backup, 1);
    network.recover(&[1]);
    for locks in [300, 300 - MAX_REPAIR_COMMITS] {
        network.relay();
        assert_eq!((network.reports_loss(), network.ledger(1).locks().count()), (true, locks));
        network.repair();
    }
    network.assert_connected("two repairs");
    assert!(names.iter().all(|name| network.parts(name) == 2));
}

#[test]
fn damage_under_protocol_6_is_repaired_after_an_upgrade() {
    let mut network = Network::with_generations();
    let id = network.split();
    network.begin(1, "meanwhile");
    network.relay();
    network.allow_repairs();
    assert_eq!(network.repair(), [id]);
    network.assert_connected("upgraded");
}

#[test]
fn a_channel_that_resumed_in_one_direction_stays_reported_after_an_upgrade() {
    let mut network = Network::with_generations();
    network.split();
    for name in ["a", "b", "c"] {
        network.begin(1, name);
        network.relay();
    }
    assert!(network.gap(1, 2) == 0 && network.gap(2, 1) > 0);
    network.allow_repairs();
    network.relay();
    assert!(network.reports_loss());
    network.repair();
    network.assert_connected("resumed");
}

#[test]
fn a_second_loss_needs_a_second_repair() {
    let mut network = Network::with_repairs();
    for _ in 0..2 {
        let id = network.split();
        assert!(network.reports_loss());
        assert_eq!(network.repair(), [id]);
        network.assert_connected("again");
    }
}

#[test]
fn a_repair_cancels_a_stuck_move_and_lets_a_drained_shard_retire() {
    let mut network = Network::with_repairs();
    network.split();
    network.move_all(1, 2);
    (0..30).for_each(|_| network.round());
    let stuck = network.ledger(0).directory().active_moves().next().unwrap().plan.id;
    network.repair();
    network.relay();
    assert_eq!(network.stage(stuck), MoveStage::Cancelled);

    let backup = network.backup();
    for name in ["orphan", "another"] {
        network.begin(1, name);
    }
    network.receive(2);
    network.restore_group(&backup, 1);
    network.recover(&[1]);
    // No vote or inquiry is answered before the farewell.
    network.cut.insert((2, 1));
    network.until_settled();
    network.move_all(1, 3);
    network.until_settled();
    network.enact(Action::DrainShard { group: GroupId(1), ranges: Vec::new() });
    network.relay();
    assert!(!network.ledger(0).directory().is_retired(GroupId(1)));
    assert_eq!(network.ledger(2).locks().count(), 2);
    network.repair();
    network.relay();
    assert!(network.ledger(0).directory().is_retired(GroupId(1)));
    assert_eq!(network.ledger(2).locks().count(), 0);
}

#[test]
fn a_repair_completes_a_move_whose_acceptance_was_skipped() {
    let mut network = Network::with_repairs();
    network.move_all(2, 1);
    network.until(|it| it.sender(2).is_some_and(|it| it.frozen_at().is_some()));
    let id = network.ledger(0).directory().active_moves().next().unwrap().plan.id;
    let backup = network.backup();
    for name in ["a", "b"] {
        network.begin(1, name);
    }
    network.receive(2);
    network.restore_group(&backup, 1);
    network.cut.insert((0, 1));
    network.recover(&[1]);
    network.receive(1);
    network.cut.clear();
    (0..10).for_each(|_| network.round());
    network.repair();
    network.relay();
    assert_eq!(network.stage(id), MoveStage::Done);
}

fn plain_repair(group: u32, other: u32) -> Action {
    Action::RepairChannels {
        group: GroupId(group),
        other: GroupId(other),
        outgoing: 0,
        incoming: 0,
        commits: Vec::new(),
    }
}

#[test]
fn a_repair_needs_two_shards_that_run_protocol_7() {
    let mut network = Network::with_generations();
    network.cut.insert((0, 3));
    network.allow_repairs();
    for (group, other) in [(0, 1), (1, 1), (2, 1), (1, 3), (1, 9)] {
        let (version, kind) =
            (network.ledger(0).parameters_version() + 1, ChangeKind::Action(plain_repair(group, other)));
        let tx = network.signed(vec![Op::Approve { change: Change { version, kind } }]);
        let outcome = network.block(0, vec![tx]).commit.receipts[0].outcome.clone();
        assert_eq!(
            outcome,
            TransactionOutcome::Failed { reason: FailureReason::BadChange },
            "{group}, {other}"
        );
    }
    network.enact(plain_repair(1, 2));
}
