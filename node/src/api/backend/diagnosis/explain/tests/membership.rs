//! Remedies for lost data, changed keys and pending changes.

use super::super::situation::{Joining, Link, MissingKey};
use super::strangers::follower;
use super::*;
use witan_replica::Standing;

fn fix(situation: &Situation, reason: &str) -> String {
    explain(situation).findings.into_iter().find(|it| it.reason == reason).unwrap().fix
}

fn with_standing(standing: Standing, situation: Situation) -> Situation {
    Situation { standings: [0, 1].map(|id| (GroupId(id), standing)).into(), has_actions: true, ..situation }
}

#[test]
fn a_rejoin_is_advised_only_while_the_others_have_a_quorum() {
    let alone = explain(&with_standing(Standing::Lost, mute(&["n0"]))).summary;
    assert!(alone.contains("validator rejoin") && !alone.contains("recover"), "{alone}");
    for standing in [Standing::Lost, Standing::Rejoining, Standing::Voter] {
        let restored = with_standing(standing, mute(&ALL));
        assert!(fix(&restored, "NOT_VOTING").ends_with("run `witan chain recover --all`."));
        assert!(!explain(&restored).summary.contains("validator rejoin"));
        assert!(health(&restored).details[0].contains("`witan chain recover --all`"));
    }
}

#[test]
fn a_validator_that_only_has_to_fetch_blocks_is_told_to_wait() {
    let mut behind = with_standing(Standing::Voter, mute(&["n0", "n1"]));
    behind.groups.iter_mut().for_each(|group| group.sealed_elsewhere += 5);
    assert_eq!(fix(&behind, "NOT_VOTING"), "It votes once it has caught up.");
}

#[test]
fn a_shard_is_recovered_alone_only_if_the_root_group_works() {
    for (engine, reason) in
        [(EngineKind::HotStuff, "NOT_VOTING"), (EngineKind::PrimaryBackup, "NO_CURRENT_REPLICA")]
    {
        let mut situation = with_standing(Standing::Lost, mute(&ALL));
        situation.groups[1].engine = engine;
        assert!(fix(&situation, reason).contains("`witan chain recover --all`"));
        situation.groups[0] = group(0, &[]);
        assert!(fix(&situation, reason).contains("`witan chain recover --group 1`"));
    }
}

#[test]
fn a_missing_key_is_named_with_its_file() {
    let lacking = |key, situation| fix(&Situation { missing_key: Some(key), ..situation }, "NOT_VOTING");
    let running = lacking(MissingKey::Node("0x12".into()), mute(&["n0"]));
    assert!(running.contains("keys/node.key") && !running.contains("recover"), "{running}");
    let restored = lacking(MissingKey::Validator("0x12".into()), mute(&ALL));
    assert!(restored.contains("keys/validator.key") && restored.contains("recover --all"), "{restored}");
}

#[test]
fn only_an_addition_is_cancelled_by_a_removal() {
    for (joining, command) in [
        (Joining::Network, "witan validator remove n3"),
        (Joining::WithNewKey, "witan validator rotate-key n3 --cancel"),
        (Joining::Shard, "witan chain set-members --group 1 NAME,..."),
    ] {
        let situation = Situation { changes: vec![(GroupId(1), vec![("n3".into(), joining)])], ..well() };
        let fix = fix(&situation, "AWAITING_JOINER");
        assert_eq!(fix.split('`').skip(1).step_by(2).collect::<Vec<_>>(), [command]);
    }
}

#[test]
fn an_isolated_node_names_its_own_cause_and_blames_no_validator() {
    let linked = |link, situation| Situation { links: [("n1".to_owned(), link)].into(), ..situation };
    let cases = [
        (Situation { is_removed: true, ..missing(&ALL[1..]) }, "network has removed"),
        (linked(Link::Refuses, missing(&ALL[1..])), "n0 is refused by n1"),
        (linked(Link::Refuses, follower(&ALL)), "`witan chain followers allow"),
        (
            linked(Link::OtherNode("0x12@v1:27000".into()), follower(&ALL)),
            "put 0x12@v1:27000 into f's p2p.peers",
        ),
        (Situation { sources: vec!["0x12…".into()], ..follower(&ALL) }, "fetches the changes that it missed"),
    ];
    for (situation, expected) in cases {
        let Explanation { summary, findings, ready, .. } = explain(&situation);
        assert!(!ready && summary.contains(expected) && !summary.contains("Check `peers`"), "{summary}");
        assert!(findings.iter().all(|it| it.nodes == [situation.node.as_str()]), "{summary}");
    }
    let leaving = Situation { is_removed: true, ..well() };
    assert!(explain(&leaving).ready, "it is served until all groups have let it go");
}

#[test]
fn a_running_validator_with_other_keys_is_not_reported_as_stopped() {
    for link in [Link::Refuses, Link::OtherNode("0x12@v1:27000".into()), Link::NewNodeKey] {
        let situation = Situation { links: [("n1".to_owned(), link)].into(), ..missing(&["n1"]) };
        let fix = fix(&situation, "VALIDATOR_DOWN");
        assert!(!fix.contains("testnet start") && fix.contains("p2p.peers"), "{fix}");
    }
}

#[test]
fn blocks_that_a_recovery_dropped_are_not_blamed_on_byzantine_members() {
    let mut shard = Situation { abandoned: vec![GroupId(1)], ..well() };
    shard.groups[1].contradicted = true;
    let root = Situation { abandoned: vec![GroupId(0), GroupId(1)], ..mute(&ALL) };
    assert!(fix(&shard, "ABANDONED_CHAIN").starts_with("Wait"));
    assert!(fix(&root, "ABANDONED_CHAIN").contains("data/ledger"));
    let mut removed = Situation { abandoned: vec![GroupId(1)], ..well() };
    removed.groups[0].is_outdated = true;
    assert!(fix(&removed, "ABANDONED_CHAIN").contains("chain followers allow"));
    check([
        (shard, false, &["ABANDONED_CHAIN"], "n0 holds sealed blocks of group 1"),
        (root, false, &["ABANDONED_CHAIN"], "n0 holds sealed blocks of group 0"),
    ]);
}

#[test]
fn a_replica_in_an_ended_epoch_does_not_blame_its_former_members() {
    for engine in [EngineKind::HotStuff, EngineKind::PrimaryBackup] {
        let mut situation = well();
        situation.groups[1] = GroupSituation { engine, is_outdated: true, ..group(1, &ALL[1..]) };
        check([(situation, false, &["SYNCING"], "n0 is catching up: group 1 has changed")]);
    }
}
