//! Adding and retiring shards, and the rebalancer.

use crate::configuration::reading::retired_epochs;
use crate::fixtures::network::{Network, append, items};
use crate::model::messages::shards::SIGNERS_PER_PAGE;
use crate::moves::MoveStage;
use crate::moves::planner::rebalance;
use crate::shards::{ShardList, ShardStage};
use crate::slots::SLOTS;
use crate::value::{FailureReason, TransactionOutcome};
use witan_types::{
    Account, Action, Contents, EngineKind, Envelope, Epoch, GroupId, Outcome, PublicKey, QuorumSignatures,
    Seal, SlotAssignment, ValidatorIndex, merkle_list, sha256,
};

fn addition(group: u32) -> Action {
    Action::AddShard { group: GroupId(group), engine: EngineKind::Pbft, places: vec![ValidatorIndex(0)] }
}

fn drain(network: &Network, group: u32, to: u32) -> Action {
    let owned = network.ledger(0).directory().slots().ranges_of(GroupId(group));
    let ranges = owned.map(|(first, last)| SlotAssignment { first, last, to: GroupId(to) }).collect();
    Action::DrainShard { group: GroupId(group), ranges }
}

fn stage(network: &Network, group: u32) -> ShardStage {
    network.ledger(0).directory().stage(GroupId(group)).unwrap().clone()
}

fn refusal(network: &Network, action: &Action) -> String {
    network.ledger(0).state().policy().roster_after(action).unwrap_err()
}

/// Whether a group ignores envelopes that an epoch of `source` has sealed.
fn is_fenced(network: &Network, group: u32, source: u32, epoch: u64) -> bool {
    let outcome = Outcome { epoch: Epoch(epoch), ..network.ledger(source).tip_outcome().clone() };
    let contents = Contents { destination: GroupId(group), first: 0, consumed: 0, messages: Vec::new() };
    let (seal, proof) = (
        Seal { outcome, signatures: QuorumSignatures::default() },
        merkle_list::prove(&[contents.leaf()], 0),
    );
    network.ledger(group).is_retired(&Envelope { seal, contents, proof: proof.unwrap() })
}

#[test]
fn a_new_shard_gets_the_slot_map_and_takes_part_in_transactions() {
    let mut network = Network::start();
    let keys = [network.key(1, "a"), network.key(2, "b"), network.key(3, "c")];
    network.move_all(2, 3);
    network.until_settled();
    network.enact(addition(4));
    let to_new = Action::MoveSlots { ranges: vec![SlotAssignment { first: 0, last: 0, to: GroupId(4) }] };
    assert_eq!(refusal(&network, &to_new), "shard 4 has not started yet");
    assert_eq!(refusal(&network, &addition(4)), "the next shard has the number 5");
    network.until_settled();
    network.move_all(1, 4);
    network.until_settled();
    network.run(4, keys.iter().map(|key| append(key)).collect());
    network.until_settled();
    assert_eq!(keys.map(|key| items(&network, &key)), [1, 1, 1]);
    assert_eq!(network.ledger(4).slots(), network.ledger(0).directory().slots());
}

#[test]
fn a_new_shard_never_trusts_replaced_keys() {
    let mut network = Network::start();
    network.cut.insert((0, 4));
    network.enact(addition(4));
    assert!((0..=3).all(|source| is_fenced(&network, 4, source, 1) && !is_fenced(&network, 4, source, 2)));
    network.enact(Action::SetEngine { group: GroupId(1), engine: EngineKind::Pbft });
    network.enact(Action::SetEngine { group: GroupId(4), engine: EngineKind::HotStuff });
    network.cut.clear();
    network.until_settled();
    network.flush(4);
    assert!(is_fenced(&network, 4, 1, 2) && is_fenced(&network, 1, 4, 1) && !is_fenced(&network, 1, 4, 2));
}

#[test]
fn a_new_shard_gets_every_page_of_signers_and_the_changes_in_between() {
    let mut network = Network::start();
    let account = |number: usize| Account(PublicKey(sha256(&[&number.to_le_bytes()]).0));
    let mut accounts: Vec<Account> = (0..SIGNERS_PER_PAGE + 200).map(account).collect();
    accounts.sort();
    for page in accounts.chunks(256) {
        network.enact(Action::AllowSigners { accounts: page.to_vec(), allowed: true });
    }
    network.enact(Action::RestrictSigners { restricted: true });
    network.enact(addition(4));
    let (first, last) = (accounts[0], accounts[accounts.len() - 1]);
    network.enact(Action::AllowSigners { accounts: vec![first, last], allowed: false });
    network.enact(Action::SetQuota { account: accounts[1], per_minute: 7 });
    network.until(|it| stage(it, 4) == ShardStage::Active);
    assert_eq!(network.ledger(4).state().access(), network.ledger(0).state().access());
    assert_eq!(network.ledger(4).parameters(), network.ledger(0).parameters());
}

#[test]
fn a_drained_shard_retires_only_after_its_decisions_are_consumed() {
    let mut network = Network::start();
    let keys = [network.key(1, "a"), network.key(3, "b")];
    let tx = network.run(1, keys.iter().map(|key| append(key)).collect());
    network.until(|it| it.ledger(3).participant_record(&tx.id()).is_some());
    network.cut.insert((1, 3));
    network.enact(drain(&network, 1, 2));
    network.until_settled();
    assert_eq!(stage(&network, 1), ShardStage::Leaving(ShardList(vec![GroupId(3)])));
    network.cut.clear();
    network.until_settled();
    assert_eq!((stage(&network, 1), keys.map(|key| items(&network, &key))), (ShardStage::Retired, [1, 1]));

    network.enact(Action::SetEngine { group: GroupId(2), engine: EngineKind::Pbft });
    network.enact(Action::RestrictSigners { restricted: true });
    network.until_settled();
    for group in [0, 2, 3] {
        network.flush(group);
        assert!(
            network.ledger(group).outbox().all(|(to, _)| to != GroupId(1))
                && is_fenced(&network, group, 1, 9)
        );
    }
    assert!(network.ledger(0).directory().shards().eq([2, 3].map(GroupId)));
    assert_eq!(refusal(&network, &drain(&network, 2, 1)), "shard 1 was drained");
    assert_eq!(refusal(&network, &addition(1)), "the next shard has the number 4");
}

#[test]
fn an_epoch_is_retired_once_its_successor_has_opened_or_its_shard_has_left() {
    let mut network = Network::start();
    network.enact(addition(4));
    network.until_settled();
    network.enact(drain(&network, 1, 2));
    network.until(|it| matches!(stage(it, 1), ShardStage::Leaving(_)));
    network.enact(Action::SetEngine { group: GroupId(3), engine: EngineKind::Pbft });
    let retired = |network: &mut Network, height| -> Vec<(u32, u64)> {
        network.flush(0);
        let list = retired_epochs(network.ledger(0).store(), height);
        list.into_iter().map(|(shard, epoch)| (shard.0, epoch.0)).collect()
    };
    let in_flight = network.ledger(0).tip().height;
    assert_eq!(retired(&mut network, in_flight), [(1, 1), (2, 1), (3, 1)]);

    network.until_settled();
    let settled = network.ledger(0).tip().height;
    assert_eq!(retired(&mut network, settled), [(1, 2), (2, 1), (3, 2)]);
    assert_eq!(retired(&mut network, in_flight), [(1, 1), (2, 1), (3, 1)]);
    assert!(retired(&mut network, 0).is_empty());
}

#[test]
fn a_coordinator_that_still_routes_to_a_leaving_shard_retries_at_the_new_owner() {
    let mut network = Network::start();
    let keys = [network.key(3, "a"), network.key(1, "b")];
    network.cut.insert((0, 3));
    network.enact(drain(&network, 1, 2));
    network.until(|it| stage(it, 1) == ShardStage::Retired);
    network.lifetime_ms = 50_000;
    network.run(3, keys.iter().map(|key| append(key)).collect());
    network.cut.clear();
    network.until_settled();
    assert_eq!(keys.map(|key| items(&network, &key)), [1, 1]);
}

#[test]
fn two_shards_that_leave_together_do_not_wait_for_each_other() {
    let mut network = Network::start();
    network.cut = [(1, 2), (2, 1)].into();
    network.enact(drain(&network, 1, 3));
    network.enact(drain(&network, 2, 3));
    network.until_settled();
    assert!(network.ledger(0).directory().retired().eq([1, 2].map(GroupId)));
}

#[test]
fn a_move_to_a_draining_shard_keeps_it() {
    let mut network = Network::start();
    network.enact(drain(&network, 1, 2));
    let last = SlotAssignment { first: SLOTS - 1, last: SLOTS - 1, to: GroupId(1) };
    network.enact(Action::MoveSlots { ranges: vec![last] });
    assert_eq!(
        refusal(&network, &Action::DrainShard { group: GroupId(1), ranges: Vec::new() }),
        "slots are moving to shard 1"
    );
    network.until_settled();
    assert_eq!(stage(&network, 1), ShardStage::Active);
}

#[test]
fn the_rebalancer_moves_slots_only_within_its_limits() {
    let mut network = Network::start();
    let request = |network: &mut Network, map_version, (first, last), to| {
        let ranges = vec![SlotAssignment { first, last, to: GroupId(to) }];
        match network.request(Action::Rebalance { map_version, ranges }) {
            TransactionOutcome::Failed { reason } => Err(reason),
            _ => Ok(()),
        }
    };
    let allow = |account, max_slots| Action::SetRebalancer { account, max_slots, interval_seconds: 60 };
    network.enact(allow(Account(PublicKey([9; 32])), 10));
    assert_eq!(request(&mut network, 1, (0, 9), 2), Err(FailureReason::NotPermitted));
    network.enact(allow(network.signer(), 10));
    network.enact(Action::DrainShard { group: GroupId(3), ranges: Vec::new() });
    let version = network.ledger(0).parameters_version();
    assert_eq!(request(&mut network, 1, (0, 10), 2), Err(FailureReason::QuotaExceeded));
    assert_eq!(request(&mut network, 2, (0, 9), 2), Err(FailureReason::StaleVersion));
    assert_eq!(request(&mut network, 1, (0, 9), 3), Err(FailureReason::BadChange));
    assert_eq!(request(&mut network, 1, (0, 9), 2), Ok(()));
    network.until_settled();
    assert_eq!((network.stage(1), network.ledger(0).parameters_version()), (MoveStage::Done, version));
    assert_eq!(request(&mut network, 2, (10, 19), 2), Err(FailureReason::QuotaExceeded));
    network.now_ms += 60_000;
    assert_eq!(request(&mut network, 2, (10, 19), 2), Ok(()));
    network.enact(allow(network.signer(), 0));
    network.until_settled();
    assert_eq!(request(&mut network, 3, (20, 29), 2), Err(FailureReason::NotPermitted));
}

#[test]
fn a_plan_that_is_cut_to_a_limit_keeps_its_heaviest_slots() {
    let (network, mut weights) = (Network::start(), vec![0; usize::from(SLOTS)]);
    weights[..6].copy_from_slice(&[1, 1, 9, 1, 8, 30]);
    let plan = rebalance(network.ledger(0).directory().slots(), &weights, &[1, 2, 3].map(GroupId), 0);
    let kept = crate::moves::planner::heaviest(&plan.ranges, &weights, 2);
    assert_eq!(kept.iter().flat_map(|it| it.first..=it.last).collect::<Vec<_>>(), [2, 4]);
}

#[test]
fn an_added_shard_starts_at_the_protocol_version_of_the_root_group() {
    let mut network = Network::start();
    network.enact(Action::Upgrade { protocol: witan_types::NEWEST_PROTOCOL });
    (0..3).for_each(|_| network.round());
    network.enact(addition(4));
    (0..6).for_each(|_| network.round());
    let (terms, _) = network.ledger(4).epoch();
    assert_eq!((terms.epoch().0, terms.protocol), (1, witan_types::NEWEST_PROTOCOL));
}

#[test]
fn from_protocol_7_no_transaction_waits_for_the_vote_of_a_shard_that_has_left() {
    for is_before_farewell in [true, false] {
        let mut network = Network::start();
        network.enact(Action::Upgrade { protocol: witan_types::action::REPAIRS_PROTOCOL });
        network.until_settled();
        let keys = [network.key(3, "a"), network.key(1, "b")];
        network.cut.extend([(0, 3), (3, 1), (1, 3)]);
        network.enact(drain(&network, 1, 2));
        network.until_settled();
        network.cut.remove(&(1, 3));
        if !is_before_farewell {
            network.receive(3);
        }
        network.run(3, keys.iter().map(|key| append(key)).collect());
        let deadline_ms = network.now_ms + network.ledger(3).parameters().prepare_timeout_ms;
        network.cut.remove(&(0, 3));
        network.until(|it| keys.iter().all(|key| it.entry(key).is_some()));
        assert!(network.now_ms < deadline_ms, "{is_before_farewell}");
    }
}
