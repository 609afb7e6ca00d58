use super::*;
use crate::fixture::{Network, ONE, ROOT, identity, replace, rotate_key, set_members};
use witan_types::{Hash, ValidatorIndex};

fn check(network: &Network, action: &Action, force: bool) -> Result<Review, Refusal> {
    review(&network.0[0], &network.0, action, force)
}

/// The group that an action leaves without a quorum, even with `--force`.
fn halted(network: &Network, action: &Action) -> Option<GroupId> {
    match check(network, action, true) {
        Ok(_) => None,
        Err(Refusal::NoQuorum { group, .. }) => Some(group),
        Err(other) => panic!("{other}"),
    }
}

fn rotate_node(number: u8) -> Action {
    replace(number.into(), GenesisValidator { node: identity(9).node, ..identity(number) })
}

fn add(number: u8) -> Action {
    Action::AddValidator { validator: identity(number), shards: vec![ONE] }
}

fn remove(place: u16) -> Action {
    Action::RemoveValidator { place: ValidatorIndex(place), evidence: Hash::default() }
}

#[test]
fn a_new_node_key_counts_as_a_member_that_is_down() {
    assert_eq!(check(&Network::four(), &rotate_node(2), false).unwrap().pauses, []);
    let network = Network::four().without("n3");
    assert_eq!(halted(&network, &rotate_node(2)), Some(ROOT));
    let renamed = GenesisValidator { key: identity(2).key, ..identity(9) };
    assert_eq!(halted(&network, &replace(2, renamed)), Some(ROOT));
    assert_eq!(halted(&network, &rotate_node(3)), None, "it is down anyway");
}

#[test]
fn a_second_node_key_waits_for_the_first_restart() {
    assert_eq!(
        halted(
            &Network::four().pending(&rotate_node(3)),
            &replace(2, GenesisValidator { node: identity(8).node, ..identity(2) })
        ),
        Some(ROOT)
    );
}

#[test]
fn a_group_that_tolerates_no_fault_pauses_only_by_force() {
    let network = Network::four().pending(&set_members(ONE, &[0, 1]));
    assert_eq!(
        check(&network, &rotate_node(1), false),
        Err(Refusal::Pauses { group: ONE, name: "n1".into() })
    );
    assert_eq!(check(&network, &rotate_node(1), true).unwrap().pauses, [ONE]);
}

#[test]
fn a_new_validator_key_needs_no_spare_member_because_it_enrols_first() {
    let network = Network::four().without("n3");
    for action in [rotate_key(2), replace(2, identity(9)), add(4)] {
        assert_eq!(halted(&network, &action), None, "{action:?}");
    }
}

#[test]
fn a_member_that_lost_one_shards_log_is_down_in_that_shard() {
    let mut network = Network::four();
    network.replicas(ONE).for_each(|it| it.voters.truncate(3));
    network.replica(3, ONE).standing = Standing::Lost;
    assert_eq!(halted(&network, &rotate_node(2)), Some(ONE));
    network.0.truncate(1);
    assert_eq!(halted(&network, &set_members(ONE, &[2, 3])), Some(ONE), "according to a peer");
    assert_eq!(halted(&network, &set_members(ONE, &[1, 2])), None);
}

#[test]
fn a_new_engine_needs_a_quorum_without_the_absent_joiners() {
    let network = Network::new(5, EngineKind::Raft).without("n3").without("n4").pending(&add(5));
    assert_eq!(halted(&network, &Action::SetEngine { group: ONE, engine: EngineKind::Pbft }), Some(ONE));
    assert_eq!(halted(&network, &Action::SetEngine { group: ONE, engine: EngineKind::Paxos }), None);
}

#[test]
fn a_joiner_that_enrolled_and_stopped_is_down() {
    let mut network = Network::four().without("n3").pending(&add(4)).pending(&add(5));
    assert_eq!(halted(&network, &remove(5)), None);
    network.latest(ROOT).for_each(|it| it.awaited = vec!["n5".into()]);
    assert_eq!(halted(&network, &remove(5)), Some(ROOT));
}

#[test]
fn a_lower_fault_tolerance_needs_force() {
    let network = Network::four();
    assert_eq!(
        check(&network, &remove(0), false),
        Err(Refusal::LowersTolerance { group: ROOT, from: 1, to: 0 })
    );
    assert_eq!(check(&network, &remove(0), true).unwrap().groups[0].after.members, ["n1", "n2", "n3"]);
    assert!(matches!(check(&network, &remove(7), true), Err(Refusal::Invalid(_))));
}

#[test]
fn a_new_shard_needs_founders_that_vote_with_the_listed_keys() {
    let shard =
        |engine| Action::AddShard { group: GroupId(3), engine, places: (0..4).map(ValidatorIndex).collect() };
    let network = Network::four().without("n3");
    assert_eq!(halted(&network, &shard(EngineKind::Pbft)), None);
    assert_eq!(halted(&network, &shard(EngineKind::PrimaryBackup)), Some(GroupId(3)));
    assert_eq!(halted(&network.pending(&rotate_key(0)), &shard(EngineKind::Pbft)), Some(GroupId(3)));
}

#[test]
fn an_upgrade_needs_the_support_of_connected_validators() {
    let (mut network, upgrade) = (Network::four().at_protocol(5), Action::Upgrade { protocol: 6 });
    network.0[0].validators[3].supported_protocol = Some(5);
    assert_eq!(
        check(&network, &upgrade, true),
        Err(Refusal::Unsupported { protocol: 6, nodes: "n3".into() })
    );
    assert!(check(&network.without("n3"), &upgrade, false).unwrap().notes[0].ends_with("unknown: n3."));
}

#[test]
fn a_leaver_that_is_also_a_follower_is_pointed_out() {
    let network = Network::four().pending(&Action::AllowFollower { node: identity(0).node, allowed: true });
    assert!(check(&network, &remove(0), true).unwrap().notes[0].contains("followers revoke"));
    assert!(check(&network, &remove(1), true).unwrap().notes.is_empty());
}

#[test]
fn a_cancellation_restores_the_roster() {
    for (action, name) in
        [(rotate_key(1), "n1"), (replace(1, identity(9)), "n1"), (replace(1, identity(9)), "n9")]
    {
        let network = Network::four().without("n3").pending(&action);
        let cancel = cancel_replacement(&network.0[0], name).unwrap();
        assert_eq!(check(&network, &cancel, false).unwrap().roster, Network::four().0[0].roster);
    }
    let network = Network::four().pending(&remove(1)).pending(&add(4));
    for name in ["n0", "n1", "n4", "n7"] {
        assert!(cancel_replacement(&network.0[0], name).is_err(), "{name}");
    }
}

#[test]
fn a_node_key_is_not_rotated_while_a_group_waits_for_a_joiner() {
    for (pending, joiner) in [(add(4), "n4"), (rotate_key(0), "n0")] {
        assert_eq!(
            check(&Network::four().pending(&pending), &rotate_node(1), true),
            Err(Refusal::AwaitsJoiner { group: ROOT, name: "n1".into(), joiner: joiner.into() })
        );
    }
    assert_eq!(halted(&Network::four().without("n1").pending(&add(4)), &rotate_node(1)), None);
}

#[test]
fn the_last_replica_keeps_its_node_key_even_as_a_stand_in() {
    let failed_over = |seated: usize| {
        let mut network = Network::four().pending(&set_members(ONE, &[2, 3]));
        network.0[0].validators[seated..].iter_mut().for_each(|it| it.groups = vec![ROOT]);
        for latest in network.latest(ONE) {
            (latest.engine, latest.awaited) = (EngineKind::PrimaryBackup, vec!["n2".into(), "n3".into()]);
            latest.members.truncate(seated);
        }
        check(&network, &rotate_node(0), true)
    };
    assert!(matches!(failed_over(1), Err(Refusal::AwaitsJoiner { group: ONE, .. })));
    assert!(failed_over(2).is_ok());
}

#[test]
fn the_last_working_member_of_a_view_is_not_removed_even_as_a_stand_in() {
    for roster in [&[0, 1, 2][..], &[1, 2]] {
        let mut network = Network::four().pending(&set_members(ONE, roster));
        network.0[0].validators[2..].iter_mut().for_each(|it| it.groups = vec![ROOT, GroupId(2)]);
        for latest in network.latest(ONE) {
            (latest.engine, latest.awaited) = (EngineKind::PrimaryBackup, vec!["n2".into()]);
            latest.members.truncate(2);
        }
        assert_eq!(halted(&network, &remove(0)), None);
        network.replica(1, ONE).standing = Standing::Lost;
        assert_eq!([0, 1].map(|place| halted(&network, &remove(place))), [Some(ONE), None]);
    }
}

#[test]
fn two_new_keys_need_a_quorum_without_their_validator() {
    let action = replace(2, GenesisValidator { name: "n2".into(), ..identity(9) });
    assert!(check(&Network::four(), &action, false).is_ok());
    let network = Network::four().without("n3");
    assert_eq!(check(&network, &action, false), Err(Refusal::BothKeys { group: ROOT, name: "n2".into() }));
    assert!(check(&network, &action, true).is_ok());
}

#[test]
fn cancelling_an_addition_lowers_no_tolerance() {
    let network = Network::new(3, EngineKind::HotStuff)
        .pending(&Action::SetEngine { group: ONE, engine: EngineKind::PrimaryBackup })
        .pending(&add(3));
    assert_eq!(check(&network, &remove(3), false).unwrap().groups.len(), 2);
}

#[test]
fn a_plan_warns_of_a_group_that_cannot_adopt_it() {
    for action in [remove(3), set_members(ONE, &[0]), Action::DrainShard { group: ONE, ranges: Vec::new() }] {
        let mut network = Network::new(4, EngineKind::Raft);
        assert!(check(&network, &action, true).unwrap().notes.is_empty());
        (2..4).for_each(|node| network.replica(node, ONE).standing = Standing::Lost);
        assert!(check(&network, &action, true).unwrap().notes[0].starts_with("Group 1 has no quorum"));
    }
}

#[test]
fn lost_logs_do_not_block_the_changes_that_prepare_a_shards_recovery() {
    for reports in [4, 1] {
        let mut network = Network::four().losing(&[ONE]);
        network.0.truncate(reports);
        for action in [set_members(ONE, &[0, 1]), add(4), remove(3)] {
            assert!(check(&network, &action, true).unwrap().notes[0].starts_with("Group 1 has no quorum"));
        }
        assert_eq!(halted(&network.without("n1"), &set_members(ONE, &[0, 1])), Some(ONE));
    }
    let mut network = Network::four();
    network.replicas(ONE).for_each(|it| it.voters.truncate(3));
    network.replica(3, ONE).standing = Standing::Lost;
    assert_eq!(halted(&network.without("n1"), &set_members(ONE, &[2, 3])), Some(ONE), "n1 may return");
}

#[test]
fn a_new_shard_on_a_recovered_network_gets_a_warning_below_protocol_7() {
    let add =
        Action::AddShard { group: GroupId(3), engine: EngineKind::Pbft, places: vec![ValidatorIndex(0)] };
    for (protocol, recoveries, warns) in [(6, 1, true), (6, 0, false), (7, 1, false)] {
        let mut network = Network::four().at_protocol(protocol);
        network.0[0].root_recoveries = Some(vec![(5, Hash::default()); recoveries]);
        let notes = check(&network, &add, false).unwrap().notes;
        assert_eq!(notes.iter().any(|note| note.contains("witan chain upgrade")), warns, "{notes:?}");
    }
}
