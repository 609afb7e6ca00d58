//! Health fields other than readiness.

use super::*;

fn warnings(health: &Health) -> Vec<&str> {
    health.warnings.iter().map(|warning| warning.reason.as_str()).collect()
}

#[test]
fn a_non_voting_validator_reports_it_and_stays_ready() {
    let mut slow = mute(&["n0"]);
    slow.groups[1].waits_for_disk = true;
    let mut in_one_group = well();
    in_one_group.groups[1] = mute(&["n0"]).groups.remove(1);
    for situation in [mute(&["n0"]), Situation { voting_paused: true, ..mute(&["n0"]) }, slow, in_one_group] {
        let health = health(&situation);
        assert_eq!((health.ready, health.voting, warnings(&health)), (true, Some(false), vec!["NOT_VOTING"]));
    }
    let others = health(&mute(&["n1"]));
    assert_eq!((others.voting, warnings(&others)), (Some(true), Vec::new()), "another node's problem");
    assert_eq!(health(&Situation { is_validator: false, ..well() }).voting, None);
}

#[test]
fn a_validator_that_starts_stops_hangs_or_has_forked_does_not_vote() {
    let mut forked = well();
    forked.groups[1].contradicted = true;
    let starting = Situation { groups: Vec::new(), ..well() };
    for situation in
        [starting, Situation { stopping: true, ..well() }, Situation { live: false, ..well() }, forked]
    {
        assert_eq!(health(&situation).voting, Some(false), "{situation:?}");
    }
}

#[test]
fn block_time_a_whole_lifetime_ahead_makes_the_node_unready() {
    let ahead = |ahead_ms, clocks: &[i64]| {
        let groups = vec![group(0, &[]), GroupSituation { ahead_ms, ..group(1, &[]) }];
        let clocks = ALL[1..].iter().map(|name| (*name).to_owned()).zip(clocks.iter().copied()).collect();
        Situation { groups, clocks, ..well() }
    };
    let almost = health(&ahead(119_999, &[]));
    assert_eq!((almost.ready, almost.clock_rejects_transactions), (true, None));
    assert_eq!(warnings(&almost), ["CLOCK_SKEW"]);
    let text = "The latest block of group 1 is 120 s ahead of n0's clock, and the maximum transaction lifetime is 120 \
     s: every new transaction";
    check([(ahead(120_000, &[]), false, &["CLOCK_SKEW"], text)]);
    let beside_a_wrong_clock = health(&ahead(120_000, &[9_000, 0, 0]));
    assert_eq!(
        (beside_a_wrong_clock.ready, beside_a_wrong_clock.clock_rejects_transactions),
        (false, Some(true))
    );
    let own_clock_behind = health(&ahead(600_000, &[600_000; 3]));
    assert_eq!((own_clock_behind.ready, own_clock_behind.clock_rejects_transactions), (false, None));
}

#[test]
fn health_names_no_locked_key_and_no_transaction() {
    let health = health(&Situation { locks: vec![lock(2)], ..well() });
    assert_eq!(warnings(&health), ["LOCKED_KEY"]);
    let public = serde_json::to_string(&health).unwrap();
    assert!(!public.contains("account") && !public.contains("0x5678"), "{public}");
}

#[test]
fn an_unverified_channel_is_a_warning() {
    let mut situation = well();
    situation.groups[0].unverified_channels.push(witan_types::GroupId(2));
    let health = health(&situation);
    assert!(health.ready);
    assert_eq!(warnings(&health), ["UNVERIFIED_CHANNEL"]);
}
