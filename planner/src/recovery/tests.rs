use super::*;
use crate::fixture::{NOW, Network, ONE, ROOT, TWO, identity, replace, request, rotate_key, set_members};
use crate::{Channel, SignerFault, Standing};
use witan_types::generation::{first_epoch, start_ms};
use witan_types::{BlockId, Hash, ValidatorIndex};

/// Two of four validators survive with their logs.
fn halved() -> Network {
    Network::four().without("n2").without("n3")
}

/// Four validators that were restored into empty homes.
fn restored() -> Network {
    Network::four().losing(&[ROOT, ONE, TWO])
}

#[track_caller]
fn planned(step: Result<Step, Refusal>) -> RecoveryPlan {
    match step {
        Ok(Step::Recover(plan)) => *plan,
        other => panic!("{other:?}"),
    }
}

fn next(network: &Network) -> Result<Step, Refusal> {
    recover_all(&network.0, &request())
}

fn waits(network: &Network) -> bool {
    matches!(next(network), Ok(Step::Wait(_)))
}

fn seated(plan: &RecoveryPlan) -> Vec<GenesisValidator> {
    plan.recovery.members.iter().map(|member| member.validator.clone()).collect()
}

fn says(plan: &RecoveryPlan, text: &str) -> bool {
    plan.notes.iter().any(|note| note.contains(text))
}

fn seal(network: &mut Network, node: usize, group: GroupId, height: u8) {
    let replica = network.replica(node, group);
    (replica.height, replica.sealed_height) = (height.into(), height.into());
    replica.sealed_block_id = BlockId(Hash([height; 32]));
}

/// Sets every clock, and returns the operator's request.
fn at_time(network: &mut Network, seconds: u32) -> Request {
    network.0.iter_mut().for_each(|report| report.now_ms = Some(start_ms(seconds)));
    Request { now_ms: start_ms(seconds), ..request() }
}

#[test]
fn the_highest_sealed_block_is_kept_and_later_transactions_are_counted() {
    let mut network = halved();
    seal(&mut network, 0, ROOT, 11);
    assert_eq!(planned(next(&network)).recovery.height, 11);
    network.replica(1, ROOT).height = 13;
    assert!(waits(&network), "n1 may hold the seal of block 12");
    seal(&mut network, 1, ROOT, 11);
    (network.replica(1, ROOT).height, network.replica(1, ROOT).unsealed_transactions) = (13, 5);
    let plan = planned(next(&network));
    assert_eq!((plan.recovery.height, plan.recovery.block_id), (11, BlockId(Hash([11; 32]))));
    assert_eq!((plan.holder, plan.recovery.epoch, plan.generation), (identity(0).node, Epoch(3), Some(NOW)));
    assert_eq!(seated(&plan), [identity(0), identity(1)]);
    assert_eq!(Some(plan.recovery.members[1].log), network.replica(1, ROOT).log);
    assert!(says(&plan, "know of 5 committed") && !says(&plan, "Rotate all"));
}

#[test]
fn the_order_and_repetition_of_reports_do_not_matter() {
    let mut network = halved();
    let first = planned(next(&network));
    network.0.insert(0, network.0[1].clone());
    assert_eq!(planned(next(&network)), first);
}

#[test]
fn a_group_with_a_quorum_is_left_alone() {
    let network = Network::four().without("n3");
    assert!(matches!(recover_group(&network.0, ONE, &request()), Err(Refusal::HasQuorum { group: ONE, .. })));
    assert_eq!((next(&network), stalled_groups(&network.0)), (Ok(Step::Done), vec![]));
}

#[test]
fn a_shard_is_not_recovered_because_a_voter_lags_behind_a_root_recovery() {
    let (mut network, forced) = (Network::four().without("n3"), Request { force: true, ..request() });
    network.replicas(ONE).for_each(|it| it.has_quorum = false);
    planned(recover_all(&network.0, &forced));
    for node in [0, 1] {
        seal(&mut network, node, ROOT, 11);
        network.0[node].root_recoveries = Some(vec![(10, Hash::ZERO)]);
    }
    for step in [recover_all(&network.0, &forced), recover_group(&network.0, ONE, &request())] {
        assert_eq!(step, Ok(Step::Wait("n2 has not reached the root group's recovery".into())));
    }
}

#[test]
fn a_quorum_of_an_ended_epoch_does_not_count() {
    let mut network = Network::four().losing(&[ONE]);
    (network.replica(0, ONE).epoch, network.replica(0, ONE).has_quorum) = (Epoch(1), true);
    assert_eq!(stalled_groups(&network.0), [ONE]);
}

#[test]
fn a_missing_node_or_group_needs_force() {
    let mut network = halved();
    let silent = Request { silent: vec!["n2".into()], ..request() };
    assert!(matches!(recover_all(&network.0, &silent), Err(Refusal::Incomplete(_))));
    network.latest(TWO).for_each(|it| it.replica = None);
    assert!(matches!(next(&network), Err(Refusal::Incomplete(_))));
    assert!(says(
        &planned(recover_all(&network.0, &Request { force: true, ..silent })),
        "witan chain repair"
    ));
    assert!(!says(&planned(recover_all(&halved().0, &request())), "witan chain repair"));
    assert_eq!(recover_all(&[], &request()), Err(Refusal::NoHost(ROOT)));
}

#[test]
fn an_inconsistent_cut_of_shards_is_refused_before_the_root_group_is_touched() {
    let channel =
        |group| Channel { group, sent: 3, consumed: 3, sealed_consumed: 3, acknowledged: 3, pending: 0 };
    let mut network = restored();
    network.replicas(ONE).for_each(|it| it.channels = vec![channel(TWO)]);
    network.replicas(TWO).for_each(|it| it.channels = vec![channel(ONE)]);
    planned(next(&network));
    for ahead in [
        Channel { consumed: 4, ..channel(ONE) },
        Channel { acknowledged: 4, ..channel(ONE) },
        Channel { pending: 1, ..channel(ONE) },
    ] {
        network.replica(2, TWO).channels = vec![ahead];
        let refusal = Refusal::InconsistentCut { group: ONE, height: 10, other: TWO, node: "n2".into() };
        assert_eq!(recover_all(&network.0, &Request { force: true, ..request() }), Err(refusal));
    }
}

#[test]
fn the_root_group_must_know_every_sealed_epoch_of_a_shard() {
    let mut network = Network::four().losing(&[ROOT]);
    network.replicas(ONE).for_each(|it| it.sealed_epoch = Some(Epoch(3)));
    assert!(matches!(next(&network), Err(Refusal::InconsistentCut { group: ROOT, other: ONE, .. })));
}

#[test]
fn a_longer_chain_that_missed_a_recovery_is_never_the_base() {
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]);
        network.replica(3, group).sealed_block_id = BlockId(Hash([1; 32]));
        assert!(matches!(next(&network), Err(Refusal::Diverged { .. })));
        seal(&mut network, 3, group, 50);
        network.replica(3, group).sealed_epoch = Some(Epoch(1));
        assert!(matches!(next(&network), Err(Refusal::Diverged { .. })));
        network.replica(3, group).abandoned = true;
        let plan = planned(next(&network));
        assert_eq!((plan.recovery.height, seated(&plan).len()), (10, 3));
    }
}

/// Three nodes have a recovery from block 5. The fourth has these recoveries, the same epoch number and a longer chain.
fn forked(group: GroupId, recoveries: Option<Vec<(u64, Hash)>>) -> Network {
    let mut network = Network::four().losing(&[group]).at_protocol(5);
    network.0.iter_mut().for_each(|it| it.root_recoveries = Some(vec![(5, Hash([1; 32]))]));
    network.0[3].root_recoveries = recoveries;
    seal(&mut network, 3, ROOT, 50);
    seal(&mut network, 3, ONE, 50);
    network
}

#[test]
fn a_recovered_branch_wins_without_a_generation_or_an_epoch_gap() {
    for group in [ROOT, ONE] {
        let mut network = forked(group, Some(vec![]));
        let plan = planned(next(&network));
        assert!(plan.recovery.height == 10 && says(&plan, "n3 is left out"), "{plan:?}");
        assert_eq!(assumptions(&network.0, group), []);
        seal(&mut network, 3, ROOT, 5);
        assert_eq!(seated(&planned(next(&network))).len(), 4, "it only lags");
    }
}

#[test]
fn only_a_generation_decides_between_two_recovered_branches() {
    for group in [ROOT, ONE] {
        let mut network = forked(group, Some(vec![(5, Hash([2; 32]))]));
        assert_eq!(next(&network), Err(Refusal::diverged(ROOT, "n3", "n0")));
        network.latest(ROOT).take(3).for_each(|it| it.generation = 1);
        assert_eq!(planned(next(&network)).recovery.height, 10);
    }
}

#[test]
fn the_longest_chain_of_an_older_release_must_contain_the_others() {
    let found = assumptions(&forked(ONE, None).0, ONE);
    let blocks: Vec<_> = found.iter().map(|it| (it.node.as_str(), it.group, it.height)).collect();
    assert_eq!(blocks, [[("n3", ROOT, 10); 3], [("n3", ONE, 10); 3]].concat());
}

#[test]
fn only_a_seal_of_an_earlier_epoch_overtakes_a_plan() {
    let mut network = halved();
    let recovery = planned(next(&network)).recovery;
    for (height, epoch, sealed_epoch, expected) in [
        (10, 2, Some(2), Uptake::Pending),
        (10, 3, Some(2), Uptake::Entered),
        (11, 3, Some(3), Uptake::Entered),
        (11, 3, None, Uptake::Entered),
        (11, 2, None, Uptake::Overtaken(11)),
        (11, 3, Some(2), Uptake::Overtaken(11)),
    ] {
        let replica = network.replica(0, ROOT);
        (replica.sealed_height, replica.epoch, replica.sealed_epoch) =
            (height, Epoch(epoch), sealed_epoch.map(Epoch));
        assert_eq!(Uptake::of(&network.0[0], &recovery), Some(expected));
    }
}

#[test]
fn the_epoch_exceeds_every_log_head_and_marker() {
    let mut network = halved();
    (network.replica(1, ROOT).height, network.0[1].groups[0].epoch) = (11, Epoch(3));
    assert_eq!(planned(next(&network)).recovery.epoch, Epoch(4), "an unsealed block lists epoch 3");
    network.replica(0, ROOT).highest_epoch = Epoch(7);
    assert_eq!(planned(next(&network)).recovery.epoch, Epoch(72), "the members of epoch 7 are unknown");
    let chosen = |epoch| recover_all(&network.0, &Request { epoch: Some(Epoch(epoch)), ..request() });
    assert_eq!(chosen(7), Err(Refusal::EpochUsed { group: ROOT, highest: Epoch(7) }));
    assert_eq!(planned(chosen(500)).recovery.epoch, Epoch(500));
    assert!(matches!(chosen(u64::MAX), Err(Refusal::Invalid(_))));
}

#[test]
fn without_enough_logs_the_root_group_skips_epochs_and_advises_new_keys() {
    let mut behind_its_log = halved();
    behind_its_log.replica(1, ROOT).standing = Standing::Starting;
    for mut network in [restored(), halved().without("n1"), behind_its_log] {
        let plan = planned(next(&network));
        assert!(plan.recovery.epoch == Epoch(67) && says(&plan, "Rotate all"), "{plan:?}");
        let later = at_time(&mut network, NOW + 5);
        assert_eq!(planned(recover_all(&network.0, &later)).recovery.epoch, Epoch(72));
    }
}

#[test]
fn one_node_cannot_exhaust_the_epochs_or_generations() {
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]);
        network.0[0].now_ms = Some(u64::MAX);
        assert_eq!(planned(next(&network)).generation, Some(NOW));
        network.replica(0, group).highest_epoch = first_epoch(u32::MAX);
        assert!(matches!(next(&network), Err(Refusal::ImplausibleEpoch { .. })));
        network.replica(0, group).highest_generation = u32::MAX - 1;
        assert!(matches!(next(&network), Err(Refusal::ClockSkew(_))));
    }
}

#[test]
fn an_older_protocol_gets_a_warning_or_an_upgrade() {
    let (mut network, upgrade) = (restored().at_protocol(1), Request { upgrade: true, ..request() });
    let plan = planned(next(&network));
    assert!(matches!(plan.action, Action::Recover { .. }) && says(&plan, "can repeat"));
    network.replica(0, ROOT).highest_epoch = plan.recovery.epoch;
    assert_eq!(planned(next(&network)).recovery.epoch, Epoch(36), "a second attempt");
    network.replica(0, ROOT).highest_epoch = Epoch(67);
    assert_eq!(next(&network), Err(Refusal::NeedsUpgrade { needed: 6, current: 1 }));
    assert_eq!(planned(recover_all(&network.0, &upgrade)).generation, Some(NOW));
    network.0[1].keys = None;
    assert_eq!(
        recover_all(&network.0, &upgrade),
        Err(Refusal::Unsupported { protocol: 6, nodes: "n1".into() })
    );
}

#[test]
fn a_shard_of_an_older_protocol_never_reuses_an_epoch() {
    let mut network = Network::four().losing(&[ONE]).at_protocol(5);
    assert_eq!(planned(next(&network)).recovery.epoch, Epoch(3));
    network.replica(0, ONE).highest_epoch = Epoch(3);
    assert_eq!(next(&network), Err(Refusal::NeedsUpgrade { needed: 6, current: 5 }));
    let upgrade = Request { upgrade: true, ..request() };
    assert_eq!(recover_all(&network.0, &upgrade), Ok(Step::Upgrade));
    assert_eq!(preview(&network.0, ONE, &upgrade).unwrap().recovery.epoch, first_epoch(NOW));
}

#[test]
fn the_operators_clock_must_agree_with_the_nodes() {
    let at =
        |seconds, force| recover_all(&halved().0, &Request { now_ms: start_ms(seconds), force, ..request() });
    assert_eq!(planned(at(NOW - 60, false)).generation, Some(NOW));
    assert_eq!(
        (at(NOW - 61, false), at(NOW + 61, false)),
        (Err(Refusal::ClockSkew(61)), Err(Refusal::ClockSkew(61)))
    );
    assert_eq!(planned(at(NOW + 61, true)).generation, Some(NOW + 61));
}

#[test]
fn a_generation_is_not_used_before_its_time() {
    let mut network = halved();
    network.replica(0, ROOT).highest_generation = NOW;
    assert!(waits(&network));
    let later = at_time(&mut network, NOW + 1);
    assert_eq!(planned(recover_all(&network.0, &later)).generation, Some(NOW + 1));
}

#[test]
fn a_later_operator_signs_the_same_plan_while_it_is_timely() {
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]);
        let first = planned(next(&network)).action;
        let mut second = |seconds| {
            let request = Request { proposed: vec![first.clone()], ..at_time(&mut network, seconds) };
            recover_all(&network.0, &request)
        };
        for now in [NOW - 60, NOW + 86_400] {
            assert_eq!(planned(second(now)).action, first);
        }
        for now in [NOW - 61, NOW + 86_401] {
            match group {
                ROOT => assert_eq!(second(now), Err(Refusal::UntimelyGeneration { generation: NOW, now })),
                _ => assert_eq!(planned(second(now)).generation, Some(now)),
            }
        }
    }
}

#[test]
fn the_plan_of_an_earlier_restore_lends_no_generation() {
    let mut network = restored();
    let proposed = vec![planned(next(&network)).action];
    network.replica(0, ROOT).log = network.replica(1, ROOT).log;
    let later = Request { proposed, ..at_time(&mut network, NOW + 64) };
    assert_eq!(planned(recover_all(&network.0, &later)).generation, Some(NOW + 64));
}

#[test]
fn a_pending_key_is_seated_only_if_the_node_holds_it() {
    for group in [ROOT, ONE] {
        let mut network = Network::four().losing(&[group]).at_protocol(5).pending(&rotate_key(0));
        let (old, new) = (identity(0).key, identity(9).key);
        for (held, key) in
            [(Some(vec![old]), old), (Some(vec![old, new]), new), (Some(vec![new]), new), (None, old)]
        {
            network.0[0].keys = held;
            let plan = planned(next(&network));
            assert_eq!((seated(&plan)[0].key, says(&plan, "change is cancelled")), (key, key == old));
        }
    }
}

#[test]
fn only_the_root_group_seats_keys_that_are_newer_than_the_backup() {
    let rotate = |mut network: Network| {
        (network.0[0].keys, network.0[1].node) = (Some(vec![identity(8).key]), identity(9).node);
        planned(next(&network))
    };
    let plan = rotate(restored());
    assert_eq!(seated(&plan)[0], GenesisValidator { key: identity(8).key, ..identity(0) });
    assert_eq!(seated(&plan)[1], GenesisValidator { node: identity(9).node, ..identity(1) });
    assert!(
        says(&plan, "n0 is seated with the validator key") && says(&plan, "n1 is seated with the node key")
    );
    assert_eq!(seated(&rotate(Network::four().losing(&[ONE]))), [identity(2), identity(3)]);
}

#[test]
fn a_key_that_two_nodes_hold_gets_one_seat() {
    let mut network = restored();
    network.0[0].keys = Some(vec![identity(1).key]);
    assert_eq!(seated(&planned(next(&network))), [1, 2, 3].map(identity));
}

#[test]
fn a_node_with_two_new_keys_needs_a_replacement_that_matches_them() {
    let mut network = restored();
    (network.0[3].keys, network.0[3].node) = (Some(vec![identity(9).key]), identity(9).node);
    let plan = planned(next(&network));
    assert!(seated(&plan).len() == 3 && says(&plan, "n3 gets no seat"));
    let named = |name: &str, number| GenesisValidator { name: name.into(), ..identity(number) };
    let replace = |replacements| recover_all(&network.0, &Request { replacements, ..request() });
    assert_eq!(seated(&planned(replace(vec![named("n3", 9)])))[3], named("n3", 9));
    let unheld = GenesisValidator { key: identity(8).key, ..named("n3", 9) };
    assert_eq!(replace(vec![unheld]), Err(Refusal::AbsentReplacement("n3".into())));
    for wrong in [vec![named("n7", 9)], vec![named("n3", 0)], vec![named("n3", 9), named("n2", 9)]] {
        assert!(matches!(replace(wrong), Err(Refusal::Invalid(_))));
    }
}

#[test]
fn a_removed_validator_returns_only_by_name() {
    let network =
        halved().pending(&Action::RemoveValidator { place: ValidatorIndex(1), evidence: Hash::default() });
    assert_eq!(seated(&planned(next(&network))), [identity(0)]);
    let only = |name: &str| recover_all(&network.0, &Request { members: vec![name.into()], ..request() });
    assert_eq!(seated(&planned(only("n1"))), [identity(1)]);
    assert_eq!(only("n2"), Err(Refusal::AbsentMember { group: ROOT, name: "n2".into() }));
}

#[test]
fn shards_follow_the_root_group_in_its_generation_and_keep_their_members() {
    assert_eq!(recover_group(&restored().0, ONE, &request()), Err(Refusal::RootStalled));
    let mut network = Network::four().losing(&[ONE, TWO]).pending(&set_members(ONE, &[1, 2]));
    network.latest(ROOT).for_each(|it| it.generation = NOW - 30);
    let plan = planned(recover_all(&network.0, &Request { epoch: Some(Epoch(9)), ..request() }));
    assert_eq!(
        (plan.recovery.group, plan.recovery.epoch, plan.generation),
        (ONE, first_epoch(NOW - 30), Some(NOW - 30))
    );
    assert_eq!(seated(&plan), [identity(1), identity(2)]);
    network.latest(ONE).for_each(|it| it.min_generation = NOW - 29);
    assert_eq!(planned(next(&network)).generation, Some(NOW), "the shard has used it");
}

#[test]
fn a_shard_waits_for_the_root_groups_seal_and_for_its_members_to_open_it() {
    let changes: [fn(&mut Network); 4] = [
        |it| it.replica(0, ROOT).epoch = Epoch(3),
        |it| it.latest(ROOT).for_each(|root| root.starting = true),
        |it| it.0[0].version += 1,
        |it| it.0[0].groups[1].replica = None,
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut network = Network::four().losing(&[ONE]);
        change(&mut network);
        assert!(waits(&network), "{index}");
    }
}

#[test]
fn an_approved_recovery_is_awaited_unless_it_cannot_take_effect() {
    let mut network = Network::four().losing(&[ONE]);
    network.latest(ONE).for_each(|it| (it.epoch, it.starting, it.recovered_at) = (Epoch(3), true, Some(10)));
    assert_eq!(planned(next(&network)).recovery.group, ONE, "its members have lost their logs again");
    network.replicas(ONE).for_each(|it| it.standing = Standing::Starting);
    assert!(waits(&network));
    assert_eq!(planned(next(&network.clone().losing(&[TWO]))).recovery.group, TWO);
    for node in [0, 1] {
        seal(&mut network, node, ONE, 11);
        network.replica(node, ONE).abandoned = true;
    }
    assert_eq!(planned(next(&network)).recovery.height, 11, "it came too late");
}

#[test]
fn hosts_that_withhold_a_shard_are_not_called_missing() {
    let mut network = Network::four().losing(&[ONE]);
    network.replicas(ONE).for_each(|it| it.abandoned = true);
    let refusal = next(&network).unwrap_err().to_string();
    assert!(refusal.contains("hosts of group 1 may hold blocks"), "{refusal}");
}

#[test]
fn a_shard_beyond_recovery_does_not_hold_up_the_others() {
    let mut network = Network::four().losing(&[ONE]);
    network.replicas(ONE).for_each(|it| it.log = None);
    assert_eq!(next(&network), Err(Refusal::NoMembers(ONE)));
    assert_eq!(planned(next(&network.losing(&[TWO]))).recovery.group, TWO);
}

#[test]
fn members_that_only_have_to_connect_are_not_recovered() {
    let mut network = Network::four();
    network.replicas(ROOT).for_each(|it| it.has_quorum = false);
    assert!(waits(&network) && !is_settled(&network.0));
}

#[test]
fn a_current_backup_takes_over_but_a_pending_engine_change_does_not_count() {
    let mut network = Network::four().losing(&[ONE]);
    network.latest(ONE).for_each(|it| it.engine = EngineKind::PrimaryBackup);
    network.replica(0, ONE).voters = vec!["n0".into()];
    planned(next(&network));
    network.replica(0, ONE).engine = EngineKind::PrimaryBackup;
    assert_eq!(
        recover_group(&network.0, ONE, &request()),
        Err(Refusal::FailsOver { group: ONE, node: "n0".into() })
    );
    assert!(waits(&network));
}

#[test]
fn a_backup_that_may_have_missed_a_lost_view_is_recovered() {
    let mut network = Network::four();
    network.replicas(ONE).for_each(|it| (it.engine, it.failover_frozen) = (EngineKind::PrimaryBackup, true));
    assert!(waits(&network), "a whole view confirms itself with a block");
    network = network.losing(&[ONE]);
    network.replica(0, ONE).voters = vec!["n0".into()];
    assert_eq!(planned(next(&network)).recovery.group, ONE);
}

#[test]
fn a_shard_with_a_member_that_promised_a_lost_view_is_recovered() {
    let mut network = Network::four();
    network.latest(ONE).for_each(|it| it.engine = EngineKind::PrimaryBackup);
    for replica in network.replicas(ONE) {
        (replica.engine, replica.failover_frozen, replica.has_quorum) =
            (EngineKind::PrimaryBackup, true, false);
    }
    assert!(waits(&network), "the members only have to connect");
    network.replicas(ONE).for_each(|it| it.voters.retain(|name| name != "n1"));
    assert_eq!(planned(next(&network)).recovery.group, ONE);
}

#[test]
fn a_group_whose_signers_refuse_is_recovered_and_one_whose_signers_are_down_waits() {
    let with = |fault| {
        let mut network = Network::four();
        network.replicas(ONE).for_each(|it| it.has_quorum = false);
        [2, 3].into_iter().for_each(|node| network.replica(node, ONE).signer_fault = Some(fault));
        network
    };
    assert_eq!(planned(next(&with(SignerFault::Refusing))).recovery.group, ONE);
    let network = with(SignerFault::Unavailable);
    for step in [next(&network), recover_group(&network.0, ONE, &request())] {
        assert!(matches!(&step, Ok(Step::Wait(why)) if why.contains("available to n2, n3")), "{step:?}");
    }
    assert!(says(&preview(&network.0, ONE, &request()).unwrap(), "available to n2, n3"));
    let others = Request { members: vec!["n0".into(), "n1".into()], ..request() };
    assert_eq!(seated(&planned(recover_group(&network.0, ONE, &others))).len(), 2);
    assert_eq!(planned(next(&network.losing(&[TWO]))).recovery.group, TWO, "the other shard does not wait");
}

#[test]
fn a_stalled_group_is_sealing_until_every_survivor_has_sealed_every_block() {
    let mut network = Network::four().losing(&[ONE]);
    network.replica(0, ROOT).height = 11;
    assert!(!is_sealing(&network.0), "the root group runs");
    network.replica(0, ONE).height = 11;
    assert!(is_sealing(&network.0));
    network.replica(0, ONE).sealed_height = 11;
    assert!(is_sealing(&network.0), "a power failure could take the only seal");
    network.replicas(ONE).for_each(|it| (it.height, it.sealed_height) = (11, 11));
    assert!(!is_sealing(&network.0));
}

#[test]
fn a_shard_does_not_seat_a_former_identity_whose_name_is_taken() {
    let validator = GenesisValidator { name: "n2".into(), ..identity(8) };
    let network = Network::four().losing(&[ONE]).pending(&replace(2, identity(9)));
    let network = network.pending(&Action::AddValidator { validator, shards: vec![] });
    assert_eq!(seated(&planned(next(&network))), [0, 1, 3].map(identity));
}

#[test]
fn hearsay_and_starting_members_leave_the_reports_unsettled() {
    assert!(is_settled(&Network::four().0) && is_settled(&halved().0) && is_settled(&restored().0));
    let changes: [fn(&mut crate::ReplicaReport); 3] = [
        |it| it.has_quorum = true,
        |it| it.voters = vec!["n1".into()],
        |it| it.standing = Standing::Starting,
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut network = restored();
        change(network.replica(0, ONE));
        assert!(!is_settled(&network.0), "{index}");
    }
}

#[test]
fn an_older_protocol_replaces_a_recovery_only_from_the_same_block() {
    let mut network = Network::four().losing(&[ONE]).at_protocol(5);
    network.latest(ONE).for_each(|it| (it.epoch, it.starting, it.recovered_at) = (Epoch(3), true, Some(10)));
    assert_eq!(planned(next(&network)).generation, None);
    for height in [9, 11] {
        (0..4).for_each(|node| seal(&mut network, node, ONE, height));
        assert_eq!(next(&network), Err(Refusal::NeedsUpgrade { needed: 6, current: 5 }));
        assert_eq!(recover_all(&network.0, &Request { upgrade: true, ..request() }), Ok(Step::Upgrade));
    }
    network.replicas(ONE).for_each(|it| (it.epoch, it.sealed_epoch) = (Epoch(3), Some(Epoch(3))));
    assert_eq!(planned(next(&network)).generation, None, "the first one took effect");
}

#[test]
fn a_shard_without_a_block_gets_a_generation_and_a_warning() {
    let mut network = Network::four().losing(&[ONE]);
    (0..4).for_each(|node| seal(&mut network, node, ONE, 0));
    let plan = planned(next(&network));
    assert!(plan.generation == Some(NOW) && says(&plan, "restarts empty"));
}

#[test]
fn a_shard_can_be_previewed_before_the_upgrade_that_its_engine_needs() {
    let network = Network::four().losing(&[ONE]).at_protocol(1);
    let paxos = Request { engine: Some(EngineKind::Paxos), ..request() };
    assert_eq!(recover_group(&network.0, ONE, &paxos), Err(Refusal::NeedsUpgrade { needed: 4, current: 1 }));
    assert_eq!(preview(&network.0, ONE, &paxos).unwrap().recovery.engine, EngineKind::Paxos);
}

#[test]
fn an_enacted_recovery_is_not_planned_again_from_a_report_that_lacks_it() {
    let mut network = Network::four().losing(&[ONE]);
    network.0[0].version += 1;
    (network.replica(0, ROOT).height, network.replica(0, ROOT).has_quorum) = (11, false);
    assert!(waits(&network));
}

#[test]
fn an_enacted_recovery_is_not_replaced_before_the_replicas_know_it() {
    let mut network = Network::four().losing(&[ONE]);
    for latest in network.latest(ONE) {
        (latest.epoch, latest.generation, latest.starting, latest.recovered_at) =
            (Epoch(3), 7, true, Some(10));
    }
    assert!(waits(&network));
    network.replicas(ONE).for_each(|it| it.highest_generation = 7);
    planned(next(&network));
}

/// Shard 1 has lost its logs. Shard 2 has no quorum without n3, which is down, and the other nodes only follow it.
fn beside_a_shard_of(members: &[&str]) -> Network {
    let mut network = Network::four().without("n3").losing(&[ONE, TWO]);
    network.latest(TWO).for_each(|it| it.members = members.iter().map(|name| (*name).into()).collect());
    network.replicas(TWO).for_each(|it| it.standing = Standing::Follower);
    network.latest(ONE).for_each(|it| it.members.truncate(1));
    network
}

#[test]
fn a_shard_is_not_recovered_alone_while_missing_members_of_another_may_know_more() {
    let alone = |network: &Network| recover_group(&network.0, ONE, &request());
    let refusal = Err(Refusal::Unwitnessed { group: ONE, other: TWO, members: "n3".into() });
    assert_eq!(alone(&beside_a_shard_of(&["n3"])), refusal);
    planned(recover_group(&beside_a_shard_of(&["n3"]).0, ONE, &Request { force: true, ..request() }));
    planned(alone(&beside_a_shard_of(&["n2"])));

    let mut network = beside_a_shard_of(&["n2", "n3"]);
    network.replica(2, TWO).standing = Standing::Lost;
    assert_eq!(alone(&network), refusal, "n2 has forgotten what it sealed");
    network.replica(2, TWO).standing = Standing::Voting;
    planned(alone(&network));
    network.latest(TWO).for_each(|it| it.starting = true);
    assert_eq!(alone(&network), refusal, "the running epoch may have other members");
}

#[test]
fn such_a_shard_is_recovered_first_and_no_other_without_it() {
    let mut network = beside_a_shard_of(&["n3"]);
    assert_eq!(planned(next(&network)).recovery.group, TWO);
    network.latest(ONE).for_each(|it| it.members = vec!["n3".into()]);
    assert!(says(&planned(next(&network)), "keep n3 stopped until group 2"));
    network.replicas(TWO).for_each(|it| it.log = None);
    assert_eq!(next(&network), Err(Refusal::NoMembers(TWO)));
}

#[test]
fn a_recovery_waits_for_a_current_copy_of_each_running_group() {
    let mut network = Network::four().losing(&[ONE]);
    network.replicas(TWO).for_each(|it| it.is_current = false);
    assert_eq!(next(&network), Ok(Step::Wait("no responding node has caught up with group 2".into())));
    (network.replica(1, TWO).is_current, network.replica(1, TWO).has_quorum) = (true, false);
    assert!(waits(&network), "a node without peers knows of no later block");
    network.replica(1, TWO).has_quorum = true;
    planned(next(&network));
    network.replicas(ROOT).for_each(|it| it.is_current = false);
    assert!(waits(&network));
}

/// The roster no longer lists n3.
fn after_removal(mut network: Network) -> Network {
    network.0.iter_mut().for_each(|it| it.roster.validators.truncate(3));
    network.0.iter_mut().flat_map(|it| &mut it.roster.groups).for_each(|it| it.places.truncate(3));
    network
}

#[test]
fn a_removed_validator_may_return_with_later_blocks_of_its_shard() {
    let mut network = after_removal(beside_a_shard_of(&["n3"]));
    let refusal = Refusal::Unwitnessed { group: ONE, other: TWO, members: "n3".into() };
    assert_eq!(recover_group(&network.0, ONE, &request()), Err(refusal));
    planned(recover_group(&network.0, ONE, &Request { force: true, ..request() }));
    assert_eq!(planned(next(&network)).recovery.group, TWO);
    network.latest(ONE).for_each(|it| it.members = vec!["n3".into()]);
    let plan = planned(recover_group(&network.0, ONE, &request()));
    assert!(says(&plan, "keep n3 stopped until group 2"), "one of the two has to go first");
}

#[test]
fn survivors_witness_a_shard_whose_next_epoch_drops_a_removed_validator() {
    let mut network = after_removal(beside_a_shard_of(&["n2"]));
    network.latest(TWO).for_each(|it| (it.epoch, it.starting) = (Epoch(3), true));
    assert!(matches!(recover_group(&network.0, ONE, &request()), Err(Refusal::Unwitnessed { .. })));
    network.replica(2, TWO).standing = Standing::Voting;
    planned(recover_group(&network.0, ONE, &request()));
}

fn exchanged(group: GroupId, count: u64) -> Channel {
    Channel { group, sent: count, consumed: count, sealed_consumed: count, acknowledged: count, pending: 0 }
}

/// Shard 1 was recovered and runs. Shard 2 has a pending recovery from block 10, and n3 has returned with block 11.
fn overtaken(late: Channel) -> Network {
    let mut network = Network::four().losing(&[TWO]);
    network.latest(ONE).for_each(|it| it.recovered_at = Some(5));
    network.latest(TWO).for_each(|it| (it.epoch, it.starting, it.recovered_at) = (Epoch(3), true, Some(10)));
    network.replicas(ONE).for_each(|it| it.channels = vec![exchanged(TWO, 3)]);
    network.replicas(TWO).for_each(|it| it.channels = vec![exchanged(ONE, 3)]);
    seal(&mut network, 3, TWO, 11);
    (network.replica(3, TWO).abandoned, network.replica(3, TWO).channels) = (true, vec![late]);
    network
}

#[track_caller]
fn assert_needs_force(network: &Network) {
    for step in [next(network), recover_group(&network.0, TWO, &request())] {
        let refusal = step.unwrap_err().to_string();
        assert!(refusal.contains("n3") && refusal.contains("a recovery of group 1 dropped"), "{refusal}");
    }
    let forced = recover_group(&network.0, TWO, &Request { force: true, ..request() });
    assert_eq!(planned(forced).recovery.height, 11);
}

#[test]
fn a_base_must_not_have_acted_on_blocks_that_another_recovery_dropped() {
    let kept = exchanged(ONE, 3);
    assert_eq!(planned(next(&overtaken(kept))).recovery.height, 11);
    for late in
        [Channel { consumed: 4, sealed_consumed: 4, ..kept }, Channel { sent: 4, acknowledged: 4, ..kept }]
    {
        let mut network = overtaken(late);
        assert_needs_force(&network);
        assert_eq!(planned(next(&network.clone().without("n3"))).recovery.height, 10);
        network.latest(TWO).for_each(|it| (it.epoch, it.starting, it.recovered_at) = (Epoch(2), false, None));
        network.replica(3, TWO).abandoned = false;
        assert_needs_force(&network);
    }
}

#[test]
fn new_messages_of_a_recovered_shard_do_not_stand_in_for_dropped_ones() {
    let mut network = overtaken(Channel { consumed: 4, sealed_consumed: 4, ..exchanged(ONE, 3) });
    network.replicas(ONE).for_each(|it| it.channels[0].sent = 5);
    assert_needs_force(&network);
    network.latest(ONE).for_each(|it| it.recovered_at = None);
    assert_eq!(planned(next(&network)).recovery.height, 11, "shard 1 has dropped nothing");
}

#[test]
fn a_forced_recovery_of_a_shard_takes_an_epoch_of_its_generation() {
    let network = Network::four().losing(&[ONE]);
    let step =
        |force, epoch| recover_group(&network.0, ONE, &Request { force, epoch: Some(epoch), ..request() });
    assert!(matches!(step(true, Epoch(9)), Err(Refusal::Invalid(_))));
    assert_eq!(planned(step(true, first_epoch(NOW))).recovery.epoch, first_epoch(NOW));
    assert_eq!(planned(step(false, Epoch(9))).recovery.epoch, Epoch(9));
}
