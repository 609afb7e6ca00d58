//! Recoveries from a backup, of single shards and in a row: versions keep rising, and lost blocks stay dropped.

use crate::configuration::{Certificate, SignedRecovery};
use crate::directory::Directory;
use crate::fixtures::network::Network;
use crate::fixtures::{self, get, put};
use crate::moves::MoveStage;
use crate::reads::{Draft, Obstacle, ShardState};
use crate::value::{FailureReason, TransactionOutcome, Version};
use std::collections::BTreeSet;
use witan_types::action::{GENERATIONS_PROTOCOL, REPAIRS_PROTOCOL};
use witan_types::generation::{self, MAX_RECOVERY_EPOCH};
use witan_types::{
    Action, Change, ChangeKind, EngineKind, Epoch, GroupId, Hash, LogId, Op, Outcome, Recovery, Survivor,
    ValidatorIndex, Wire as _,
};

const SHARD: GroupId = GroupId(1);

impl Network {
    /// At protocol version 3, with a clock that yields generations.
    fn dated() -> Network {
        let mut network = Network::start();
        (network.now_ms, network.lifetime_ms) = (generation::start_ms(200_000_000), 300);
        network
    }

    pub(crate) fn with_generations() -> Network {
        let mut network = Network::dated();
        network.enact(Action::Upgrade { protocol: GENERATIONS_PROTOCOL });
        network.until_settled();
        network
    }

    /// Upgrades the network, adds shard 4, and returns that shard's latest outcome.
    fn add_shard_under(&mut self, protocol: u32) -> Outcome {
        if self.directory().roster().protocol < protocol {
            self.enact(Action::Upgrade { protocol });
        }
        self.until_settled();
        let places = vec![ValidatorIndex(0)];
        self.enact(Action::AddShard { group: GroupId(4), engine: EngineKind::Pbft, places });
        self.until_settled();
        self.ledger(4).tip_outcome().clone()
    }

    fn directory(&self) -> &Directory {
        self.ledger(0).directory()
    }

    fn next_generation(&mut self) -> u32 {
        self.now_ms += 1_000;
        generation::at(self.now_ms)
    }

    /// A recovery from a group's tip.
    fn plan(&self, id: u32, generation: u32) -> Recovery {
        let (group, tip) = (GroupId(id), self.ledger(id).tip());
        let next = Epoch(self.directory().group(group).unwrap().epoch.0 + 1);
        let validator = fixtures::genesis().validators.remove(0);
        Recovery {
            group,
            epoch: if id == 0 { Epoch(next.0 + 64) } else { next.max(generation::first_epoch(generation)) },
            engine: EngineKind::HotStuff,
            height: tip.height,
            block_id: tip.id(),
            members: vec![Survivor { place: ValidatorIndex(0), validator, log: LogId(Hash([1; 32])) }],
        }
    }

    fn carry_out(&mut self, recovery: Recovery, generation: u32) {
        let (group, epoch) = (recovery.group, recovery.epoch);
        let imposed = if group == GroupId::ROOT {
            self.ledger(0).certify_recovery(&self.sign_recovery(recovery, generation)).unwrap()
        } else {
            self.enact(Action::recover(recovery, generation));
            self.directory().imposed(group, epoch).unwrap()
        };
        self.impose(imposed);
    }

    pub(crate) fn recover(&mut self, groups: &[u32]) -> u32 {
        let generation = self.next_generation();
        groups.iter().for_each(|id| self.carry_out(self.plan(*id, generation), generation));
        generation
    }

    /// Takes and releases a lock, which leaves no entry for a move to carry. `None` unless the shard serves the key.
    fn token_at(&mut self, id: u32, key: &str) -> Option<Version> {
        let tx = self.signed(vec![put(key, "held"), get(key), Op::Delete { key: key.into() }]);
        let executed = self.block(id, vec![tx]);
        Some(executed.commit.receipts.first()?.outcome.reads()[0].entry.as_ref()?.version)
    }

    fn token(&mut self, key: &str) -> Version {
        self.token_at(self.directory().slots().owner(&key.into()).0, key).unwrap()
    }
}

#[test]
fn tokens_rise_across_two_recoveries_from_one_backup_of_an_older_protocol() {
    let mut network = Network::dated();
    let (key, backup, mut tokens) = (network.key(1, "lock"), network.backup(), Vec::new());
    for _ in 0..2 {
        // Each move uses up an ID in less than a second, unless it waits for the clock.
        for (from, to) in [(1, 2), (2, 3), (3, 1), (1, 2), (2, 3)] {
            network.move_all(from, to);
            network.until_settled();
            tokens.push(network.token(&key));
            assert!(
                network.directory().slots().incarnation(&key.as_str().into())
                    < generation::at(network.now_ms)
            );
        }
        network.restore(&backup);
        network.recover(&[0, 1, 2, 3]);
        network.until_settled();
        assert!((0..4).all(|id| network.ledger(id).epoch().0.protocol == GENERATIONS_PROTOCOL));
        tokens.push(network.token(&key));
    }
    assert!(tokens.is_sorted_by(|one, next| one < next), "{tokens:?}");
}

#[test]
fn a_recovery_at_any_moment_of_a_move_leaves_one_copy_and_rising_tokens() {
    let mut network = Network::with_generations();
    network.checks_restarts = false;
    let (lock, kept, mut owners) = (network.key(1, "lock"), network.key(1, "kept"), BTreeSet::new());
    network.run(1, vec![put(&kept, "v")]);
    network.move_all(1, 2);
    while network.stage(1).is_active() {
        let (backup, now_ms) = (network.backup(), network.now_ms);
        for groups in [&[1][..], &[2], &[0, 1, 2, 3]] {
            network.recover(groups);
            let mut tokens = Vec::from_iter(network.token_at(1, &lock));
            // The shards go as far as they can before the root group's cancellation arrives.
            network.cut.extend([(0, 1), (0, 2)]);
            (0..12).for_each(|_| network.round());
            network.cut.clear();
            network.until_settled();
            tokens.push(network.token(&lock));
            assert!(tokens.is_sorted(), "{groups:?}: {tokens:?}");
            let owner = if network.stage(1) == MoveStage::Done { 2 } else { 1 };
            assert_eq!((network.user_keys(owner), network.user_keys(3 - owner)), (1, 0));
            owners.insert(owner);
            network.restore(&backup);
        }
        network.now_ms = now_ms;
        network.round();
    }
    assert_eq!(owners, [1, 2].into());
}

#[test]
fn a_transaction_that_was_prepared_in_the_backup_commits_above_the_lost_versions() {
    let mut network = Network::with_generations();
    let (first, second) = (network.key(1, "a"), network.key(2, "b"));
    network.lifetime_ms = 10_000;
    network.run(1, vec![put(&first, "v"), put(&second, "v")]);
    network.round();
    assert_eq!(network.entry(&second), None);
    let backup = network.backup();
    network.until_settled();
    let lost = network.token(&second);
    network.restore(&backup);
    network.recover(&[0, 1, 2, 3]);
    network.until_settled();
    assert!(network.entry(&second).unwrap().version > lost);

    let tx = network.run(1, vec![put(&first, "w"), put(&second, "w"), get(&second)]);
    network.until_settled();
    let (_, receipt) = network.ledger(1).find_transaction(&tx.id()).unwrap();
    let predicted = receipt.outcome.reads()[0].entry.as_ref().unwrap().version;
    assert!(predicted > Version::new(network.ledger(2).generation(), 0, 0));
}

#[test]
fn a_block_stays_dropped_after_a_later_recovery_with_a_higher_base() {
    for has_generations in [false, true] {
        let mut network = if has_generations { Network::with_generations() } else { Network::dated() };
        let kept = network.ledger(1).tip_outcome().clone();
        for _ in 0..2 {
            let generation = if has_generations { network.next_generation() } else { 0 };
            network.carry_out(network.plan(1, generation), generation);
            network.enact(Action::SetEngine { group: SHARD, engine: EngineKind::Pbft });
            network.until_settled();
        }
        assert!(!network.directory().is_dropped(&kept));
        assert!(network.directory().is_dropped(&Outcome { height: kept.height + 1, ..kept }));
    }
}

#[test]
fn a_replaced_recovery_drops_nothing_and_starts_no_generation() {
    for offset in [-1, 0, 1] {
        let mut network = Network::with_generations();
        let (base, replaced) = (network.ledger(1).tip_outcome().clone(), network.next_generation());
        let height = base.height.saturating_add_signed(offset);
        network.enact(Action::recover(Recovery { height, ..network.plan(1, replaced) }, replaced));
        let generation = network.recover(&[1]);
        network.until_settled();
        let directory = network.directory();
        assert_eq!(directory.last_kept(SHARD, base.epoch), Some(base.height));
        assert_eq!(
            directory.epoch(SHARD, base.epoch).unwrap().record.closed,
            Some((base.height, base.block_id))
        );
        assert_eq!(directory.generations(SHARD), [(0, 0), (generation, base.height + 1)]);
        assert_eq!([0, 1].map(|above| directory.generation_at(SHARD, base.height + above)), [0, generation]);
    }
}

#[test]
fn an_added_shard_inherits_a_generation_and_its_records_load_in_any_order() {
    let mut network = Network::with_generations();
    let (inherited, group) = (network.recover(&[0]), GroupId(4));
    network.enact(Action::AddShard { group, engine: EngineKind::Pbft, places: vec![ValidatorIndex(0)] });
    network.until_settled();
    let (base, own) = (network.ledger(4).tip().height, network.recover(&[4]));
    let mut loaded = Directory::first(&fixtures::genesis());
    network.entries(0).iter().rev().for_each(|(key, entry)| loaded.learn(key, entry));
    assert_eq!(loaded.generations(group), [(inherited, 0), (own, base + 1)]);
    assert_eq!(loaded.generation(SHARD), 0);
}

#[test]
fn a_shard_that_is_added_again_shares_no_epoch_with_the_lost_one() {
    let mut network = Network::with_generations();
    let (backup, group) = (network.backup(), GroupId(4));
    let mut lost = network.add_shard_under(REPAIRS_PROTOCOL);
    assert_eq!(lost.epoch, Epoch(1));
    for _ in 0..2 {
        network.restore(&backup);
        let first = generation::first_epoch(network.recover(&[0, 1, 2, 3]));
        let added = network.add_shard_under(REPAIRS_PROTOCOL);
        assert_eq!(added.epoch, first);
        assert!(network.directory().epoch(group, lost.epoch).is_none());
        assert_eq!([&lost, &added].map(|it| network.directory().is_dropped(it)), [true, false]);
        lost = added;
    }
    network.move_all(1, 4);
    network.until_settled();
    assert!(network.token_at(4, &network.key(1, "lock")).is_some());
    network.enact(Action::SetEngine { group, engine: EngineKind::HotStuff });
    network.until_settled();
    assert_eq!(network.ledger(4).tip().epoch, Epoch(lost.epoch.0 + 1));
    network.recover(&[4]);
    assert!(
        !network.directory().is_dropped(&Outcome { height: 0, epoch: Epoch(1), ..lost }),
        "the base block"
    );
}

#[test]
fn only_protocol_7_skips_epoch_1_and_it_does_so_after_any_root_recovery() {
    for (protocol, first) in
        [(GENERATIONS_PROTOCOL, Epoch(1)), (REPAIRS_PROTOCOL, generation::first_epoch(200_000_000))]
    {
        let mut network = Network::dated();
        network.carry_out(network.plan(0, 0), 0);
        assert_eq!(network.add_shard_under(protocol).epoch, first);
    }
}

#[test]
fn generations_and_epochs_must_rise() {
    let mut network = Network::with_generations();
    let used = network.recover(&[0, 1]);
    network.until_settled();
    let accepts = |it: &Network, id, generation| {
        it.directory().check_recovery(&it.plan(id, generation), generation).is_ok()
    };
    assert_eq!([0, 1, 2].map(|id| accepts(&network, id, used)), [false, false, true]);
    assert_eq!([0, used - 1].map(|generation| accepts(&network, 2, generation)), [false, false]);
    network.move_all(1, 2);
    assert_eq!([0, 1, 2, 3].map(|id| accepts(&network, id, used + 1)), [false, false, false, true]);
    for epoch in [network.ledger(1).tip().epoch, Epoch(MAX_RECOVERY_EPOCH.0 + 1)] {
        let recovery = Recovery { epoch, ..network.plan(1, used + 2) };
        assert!(network.directory().check_recovery(&recovery, used + 2).unwrap_err().contains("epoch"));
    }
}

#[test]
fn a_recovery_seats_an_unlisted_validator_and_drops_the_enrolment_of_a_lost_log() {
    let mut network = Network::with_generations();
    let generation = network.next_generation();
    let mut recovery = network.plan(0, generation);
    (recovery.members[0].place, recovery.members[0].validator.key) = (ValidatorIndex(5), network.signer().0);
    let members = recovery.members.clone();
    network.carry_out(recovery, generation);
    assert_eq!(
        (network.directory().roster().validators.len(), network.directory().roster().next_place),
        (1, 6)
    );
    // The first enrolment starts a change, behind which the second waits.
    for number in [2, 3] {
        let epoch = network.directory().group(SHARD).unwrap().epoch;
        network.request(Action::Enrol { group: SHARD, epoch, log: LogId(Hash([number; 32])) });
    }
    assert_eq!(network.directory().record(SHARD).unwrap().enrolments.len(), 1);
    network.carry_out(Recovery { members, ..network.plan(1, generation) }, generation);
    network.until_settled();
    assert_eq!(network.ledger(1).epoch().0.logs, [LogId(Hash([1; 32]))]);
}

#[test]
fn approvals_cover_the_generation_which_has_one_encoding() {
    let network = Network::dated();
    let signed = network.sign_recovery(network.plan(0, 7), 7);
    for generation in [0, 7, 8] {
        let claimed = SignedRecovery { generation, ..signed.clone() };
        assert_eq!(network.ledger(0).certify_recovery(&claimed).is_ok(), generation == 7);
        assert_eq!(Certificate::decode(&claimed.encode()).is_ok(), generation == 0);
        assert_eq!(SignedRecovery::decode(&claimed.encode()).unwrap(), claimed);
    }
    let mut bytes = signed.encode();
    bytes[4] = 0;
    assert!(SignedRecovery::decode(&bytes).is_err());
}

#[test]
fn a_root_recovery_voids_earlier_failure_reports_and_suspends_failover() {
    let mut network = Network::with_generations();
    let may_fail_over = |it: &Network| it.directory().may_fail_over(it.ledger(1).tip());
    assert!(may_fail_over(&network));
    let generation = network.recover(&[0]);
    assert!(!may_fail_over(&network));
    network.until_settled();
    assert!(may_fail_over(&network));

    let action =
        Action::Suspect { group: SHARD, epoch: Epoch(1), view: 1, suspects: vec![], has_block: true };
    let change = Change { version: 0, kind: ChangeKind::Action(action) };
    // The current salt gets as far as the check of the engine, which has no views.
    for (salt, reason) in [(0, FailureReason::StaleVersion), (generation.into(), FailureReason::BadChange)] {
        let mut report = network.signed(vec![Op::Approve { change: change.clone() }]);
        report.transaction.salt = salt;
        assert_eq!(
            network.block(0, vec![report]).commit.receipts[0].outcome,
            TransactionOutcome::Failed { reason }
        );
    }
}

#[test]
fn a_generation_corrects_the_end_that_a_replaced_recovery_of_an_older_protocol_stated() {
    for offset in [-1, 0, 1] {
        let mut network = Network::dated();
        network.until_settled();
        let base = network.ledger(1).tip_outcome().clone();
        let end = |network: &Network| network.directory().epoch(SHARD, base.epoch).unwrap().record.closed;
        let height = base.height.saturating_add_signed(offset);
        for _ in 0..2 {
            network.enact(Action::recover(Recovery { height, ..network.plan(1, 0) }, 0));
        }
        network.enact(Action::Upgrade { protocol: GENERATIONS_PROTOCOL });
        network.block(0, Vec::new());
        assert_eq!(end(&network), Some((height, base.block_id)));
        network.recover(&[1]);
        network.until_settled();
        assert_eq!(end(&network), Some((base.height, base.block_id)));
        assert_eq!(network.directory().last_kept(SHARD, base.epoch), Some(base.height));
    }
}

#[test]
fn the_end_of_an_epoch_follows_from_the_bases_of_the_older_recoveries_after_it() {
    // Each base has a height, and the number of epochs between the first and its own.
    for (bases, earliest, with_blocks) in [
        (&[(10, 0), (8, 0)][..], 8, 8),
        (&[(10, 0), (12, 0)], 10, 12),
        (&[(10, 0), (12, 1)], 10, 10),
        (&[(10, 0), (8, 0), (50, 2)], 8, 8),
        (&[(10, 0), (12, 0), (50, 2)], 10, 12),
        (&[(10, 0), (12, 1), (14, 1)], 10, 10),
    ] {
        let mut network = Network::dated();
        network.until_settled();
        let first = network.ledger(1).tip().epoch;
        for &(height, _) in bases {
            network.enact(Action::recover(Recovery { height, ..network.plan(1, 0) }, 0));
        }
        let directory = network.directory();
        let record = &directory.epoch(SHARD, first).unwrap().record;
        let base_epoch =
            |it: &Recovery| bases.iter().find(|base| base.0 == it.height).map(|base| Epoch(first.0 + base.1));
        let ends =
            [record.closed, directory.earliest_end(SHARD, first), directory.epoch_end(record, base_epoch)];
        assert_eq!(ends.map(|it| it.unwrap().0), [10, earliest, with_blocks], "{bases:?}");
        assert_eq!(directory.epoch_end(record, |_| None).is_some(), bases == [(10, 0), (8, 0)], "{bases:?}");
    }
}

fn scan_obstacle(network: &Network) -> Option<Obstacle> {
    let shards = (1..=3).map(|id| (GroupId(id), ShardState::of(network.ledger(id)))).collect();
    Draft::of_range(&"k".into(), None, &shards).err()
}

#[test]
fn a_scan_does_not_wait_for_messages_that_a_forced_recovery_has_dropped() {
    let mut network = Network::with_generations();
    let backup = network.backup();
    network.run(1, vec![put(&network.key(1, "k"), "x"), put(&network.key(2, "k"), "x")]);
    network.until_settled();
    network.restore_group(&backup, 1);
    assert_eq!(scan_obstacle(&network), Some(Obstacle::Lagging));
    network.recover(&[1]);
    assert_eq!(scan_obstacle(&network), None);
}

#[test]
fn a_scan_waits_for_a_lagging_source_in_a_later_epoch() {
    let mut network = Network::with_generations();
    network.recover(&[1]);
    network.until_settled();
    let behind = network.backup();
    network.run(1, vec![put(&network.key(1, "k"), "x"), put(&network.key(2, "k"), "x")]);
    network.until_settled();
    assert_eq!(scan_obstacle(&network), None);
    network.restore_group(&behind, 1);
    assert_eq!(scan_obstacle(&network), Some(Obstacle::Lagging));
}
