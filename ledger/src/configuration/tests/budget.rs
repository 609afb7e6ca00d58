//! The open budget in execution, where blocks hold whatever a leader chose.

use crate::configuration::OpenBudget;
use crate::fixtures::network::Network;
use crate::fixtures::{account, get, put};
use crate::two_phase::PlantedFault;
use witan_types::action::BUDGET_PROTOCOL;
use witan_types::{Action, Check, EngineKind, GroupId, Op, ValidatorIndex};

const RATE: u64 = 10_000;
const REFUSED: Option<&str> = Some("QUOTA_EXCEEDED");

impl Network {
    fn govern(&mut self, action: Action) {
        self.enact(action);
        (0..8).for_each(|_| self.round());
    }

    fn set_budget(&mut self, bytes_per_minute: u64) {
        self.govern(Action::SetOpenBudget { bytes_per_minute });
    }

    /// Runs a transaction in shard 1, and returns why it failed.
    fn failure_of(&mut self, checks: Vec<Check>, ops: Vec<Op>) -> Option<&'static str> {
        let tx = self.checked(checks, ops);
        self.block(1, vec![tx.clone()]);
        self.until(|it| it.ledger(1).find_transaction(&tx.id()).is_some());
        self.ledger(1).find_transaction(&tx.id()).unwrap().1.outcome.reason()
    }

    fn put_bytes(&mut self, bytes: usize) -> Option<&'static str> {
        self.failure_of(vec![], vec![put(&self.key(1, "key"), &"v".repeat(bytes))])
    }

    fn read_with_large_check(&mut self) -> Option<&'static str> {
        let key = self.key(1, "key");
        self.failure_of(
            vec![Check::Value { key: key.as_str().into(), value: vec![0; 5_000] }],
            vec![get(&key)],
        )
    }
}

fn at_protocol(protocol: u32) -> Network {
    let mut network = Network::start();
    network.govern(Action::Upgrade { protocol });
    network
}

fn budgeted() -> Network {
    let mut network = at_protocol(BUDGET_PROTOCOL);
    network.set_budget(RATE);
    network
}

#[test]
fn a_bucket_refills_without_rounding_and_saves_at_most_one_minute() {
    let bucket = OpenBudget::new(7).charged(8, 1_000_000);
    assert!(bucket.is_empty(1_008_571) && !bucket.is_empty(1_008_572));
    assert!(bucket.charged(7, u64::MAX).is_empty(u64::MAX));
    assert!(!OpenBudget::new(u64::MAX).charged(usize::MAX, u64::MAX).is_overdrawn(u64::MAX));
}

#[test]
fn a_transaction_above_the_budget_runs_and_its_debt_is_repaid() {
    let mut network = budgeted();
    assert_eq!(network.put_bytes(45_000), None);
    for expected in [REFUSED, REFUSED, None] {
        network.now_ms += 60_000;
        assert_eq!(network.put_bytes(45_000), expected);
    }
    assert_eq!(network.failure_of(vec![], vec![get(&network.key(1, "key"))]), None);
    for (allowed, expected) in [(true, None), (false, REFUSED)] {
        network.govern(Action::AllowSigners { accounts: vec![network.signer()], allowed });
        assert_eq!(network.put_bytes(1), expected);
    }
    network.set_budget(0);
    assert_eq!(network.put_bytes(1), None);
}

#[test]
fn failures_are_charged_and_a_restart_does_not_refill_the_bucket() {
    for (mutant, expected) in
        [(None, 4), (Some(PlantedFault::FreeFailures), 10), (Some(PlantedFault::RestartRefillsBudget), 10)]
    {
        let mut network = budgeted();
        network.checks_restarts = mutant.is_none();
        let executed = (0..10).filter(|_| {
            network.restart(mutant);
            network.read_with_large_check() != REFUSED
        });
        assert_eq!(executed.count(), expected, "{mutant:?}");
    }
}

#[test]
fn gets_and_renewals_pay_for_their_values_in_the_shard_that_holds_them() {
    for (shard, renews) in [(1, false), (1, true), (2, false), (2, true)] {
        let mut network = at_protocol(BUDGET_PROTOCOL);
        let (large, ttl_ms) = (network.key(shard, "large"), 1 << 30);
        network.enact(Action::SetOpenBudget { bytes_per_minute: RATE });
        network
            .run(shard, vec![Op::PutExpiring { key: large.as_str().into(), value: vec![0; 30_000], ttl_ms }]);
        // The budget arrives only now.
        network.round();
        let copy = if renews { Op::Renew { key: large.as_str().into(), ttl_ms } } else { get(&large) };
        let ops = vec![put(&network.key(1, "small"), ""), copy];
        assert_eq!(network.failure_of(vec![], ops.clone()), None);
        assert_eq!(network.failure_of(vec![], ops), REFUSED, "{shard} {renews}");
    }
}

#[test]
fn a_deferred_transaction_pays_for_every_block_that_holds_it() {
    let mut network = budgeted();
    let (here, there) = (network.key(1, "a"), network.key(2, "b"));
    network.run(1, vec![put(&here, ""), put(&there, "")]);
    let blocked = network.signed(vec![put(&here, &"v".repeat(5_000))]);
    let deferrals = (0..10).filter(|_| !network.block(1, vec![blocked.clone()]).deferred.is_empty());
    assert_eq!(deferrals.count(), 4);
}

#[test]
fn reads_escape_quotas_and_the_signer_list_only_before_protocol_6() {
    for protocol in [BUDGET_PROTOCOL - 1, BUDGET_PROTOCOL] {
        let (mut network, is_limited) = (at_protocol(protocol), protocol == BUDGET_PROTOCOL);
        let read = vec![get(&network.key(1, "key"))];
        network.govern(Action::RestrictSigners { restricted: true });
        assert_eq!(network.read_with_large_check() == Some("NOT_PERMITTED"), is_limited);
        assert_eq!(network.failure_of(vec![], read.clone()), None);
        assert_eq!(network.ledger(1).open_read_rate().is_some(), is_limited);
        network.govern(Action::RestrictSigners { restricted: false });
        network.govern(Action::SetQuota { account: network.signer(), per_minute: 1 });
        assert_eq!(network.read_with_large_check(), Some("CHECK_FAILED"));
        assert_eq!(network.read_with_large_check() == REFUSED, is_limited);
        assert_eq!(network.failure_of(vec![], read) == REFUSED, is_limited);
    }
}

#[test]
fn shards_that_are_added_or_upgrade_late_get_the_budget() {
    let mut network = Network::start();
    network.cut.insert((0, 1));
    network.govern(Action::Upgrade { protocol: BUDGET_PROTOCOL });
    network.set_budget(RATE);
    network.cut.clear();
    network.until_settled();
    network.govern(Action::AddShard {
        group: GroupId(4),
        engine: EngineKind::Pbft,
        places: vec![ValidatorIndex(0)],
    });
    for shard in 1..=4 {
        assert_eq!(network.ledger(shard).open_budget(), Some(OpenBudget::new(RATE)), "{shard}");
    }
}

#[test]
fn epoch_changes_and_slot_moves_leave_the_buckets_alone() {
    let mut network = budgeted();
    network.put_bytes(45_000);
    let buckets = |network: &Network| [1, 2].map(|shard| network.ledger(shard).open_budget());
    let before = buckets(&network);
    network.govern(Action::SetEngine { group: GroupId(1), engine: EngineKind::Pbft });
    network.move_all(1, 2);
    network.until_settled();
    assert_eq!((buckets(&network), network.user_keys(2)), (before, 1));
}

#[test]
fn under_a_budget_the_root_group_admits_no_strangers() {
    let mut network = budgeted();
    let mut transaction = network.signed(vec![]).transaction;
    assert!(network.ledger(0).permits(&transaction, 0, || 0).is_ok());
    transaction.signer = account(200);
    assert!(network.ledger(0).permits(&transaction, 0, || 0).is_err());
}
