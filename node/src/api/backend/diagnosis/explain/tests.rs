use super::situation::{Fill, Lock, Member, RemoteGroup, Stranger};
use super::*;
use crate::health::disk::DiskFigures;
use witan_types::{EngineKind, GroupId};

mod health_fields;
mod lies;
mod membership;
mod signer;
mod strangers;

const ALL: [&str; 4] = ["n0", "n1", "n2", "n3"];

/// The members as n0 sees them, with those in `missing` unreachable.
fn members(missing: &[&str]) -> Vec<Member> {
    let member = |name: &str| {
        let reached = !missing.contains(&name);
        Member { name: name.into(), reached, connected: reached, heard: reached, is_me: name == "n0" }
    };
    ALL.map(member).to_vec()
}

fn group(number: u32, missing: &[&str]) -> GroupSituation {
    GroupSituation {
        stuck_after: super::situation::STUCK_AFTER,
        group: GroupId(number),
        engine: EngineKind::HotStuff,
        members: members(missing),
        quorum: 3,
        quorum_reported: false,
        is_outdated: false,
        height: 12,
        ahead_ms: 0,
        sealed: 12,
        sealed_elsewhere: 12,
        seal_rate: None,
        view: 14,
        leader: Some(2),
        timeouts: 0,
        next_timeout_ms: None,
        has_work: false,
        contradicted: false,
        waits_for_disk: false,
        has_outdated_log: false,
        broken_channels: Vec::new(),
        unverified_channels: Vec::new(),
        stalled: Duration::ZERO,
        still: Duration::from_secs(9),
        mempool: Fill { transactions: 0, max_transactions: 100, bytes: 0, max_bytes: 1000 },
    }
}

/// The situation of n0 in groups 0 and 1, with the given nodes unreachable.
fn missing(missing: &[&str]) -> Situation {
    Situation {
        node: "n0".into(),
        live: true,
        groups: vec![group(0, missing), group(1, missing)],
        is_validator: true,
        max_drift_ms: 500,
        max_tx_lifetime_ms: 120_000,
        chain: "0xaaaa…".into(),
        ..Situation::default()
    }
}

fn well() -> Situation {
    missing(&[])
}

fn stranger(name: &str) -> Stranger {
    Stranger {
        name: name.into(),
        id: "0x1234…".into(),
        address: "127.0.0.1:27030".into(),
        chain: Some("0xbbbb…".into()),
        validator: true,
    }
}

fn lock(awaits: u32) -> Lock {
    Lock {
        group: GroupId(1),
        key: "\"account\"".into(),
        more: 1,
        transaction: "0x5678…".into(),
        since_height: 7,
        age: Duration::from_secs(8),
        awaits: vec![GroupId(awaits)],
        phase: None,
    }
}

/// A situation with its expected readiness, ordered reasons and explanation prefix.
type Case = (Situation, bool, &'static [&'static str], &'static str);

fn check<const COUNT: usize>(cases: [Case; COUNT]) {
    for (situation, ready, reasons, start) in cases {
        let explanation = explain(&situation);
        let found: Vec<&str> = explanation.findings.iter().map(|it| it.reason.as_str()).collect();
        assert_eq!(found, reasons, "{}", explanation.summary);
        assert!(explanation.summary.starts_with(start), "{}", explanation.summary);
        let health = health(&situation);
        assert_eq!((explanation.ready, health.ready), (ready, ready), "{}", explanation.summary);
        assert_eq!(health.reasons.is_empty(), ready);
        assert_eq!(health.details.is_empty(), ready);
        for finding in &explanation.findings {
            assert!(!finding.nodes.is_empty() && !finding.fix.is_empty(), "{finding:?}");
            let first = finding.text.split(['.', ':']).next().unwrap();
            assert!(finding.nodes.iter().all(|node| first.contains(node)), "{finding:?}");
        }
    }
}

#[test]
fn a_healthy_node_reports_its_activity() {
    assert_eq!(
        explain(&well()).summary,
        "n0 is healthy: group 1 (hotstuff) idle at block 12, led by n2 in view 14, reaching n0, n1, n2 and \
         n3 (4 reachable, quorum is 3)."
    );
    let mut busy = well();
    busy.groups[1].has_work = true;
    busy.groups[1].sealed = 11;
    busy.groups[1].next_timeout_ms = Some(870);
    let explanation = explain(&busy);
    assert_eq!(
        explanation.summary,
        "n0 is healthy: group 1 (hotstuff) committing at block 12, sealed up to 11, led by n2 in view 14, \
         reaching n0, n1, n2 and n3 (4 reachable, quorum is 3), next timeout in 0.9 s."
    );
    assert!(explanation.ready && explanation.progressing);
    assert_eq!((explanation.groups[1].leader.as_deref(), explanation.groups[1].reached), (Some("n2"), 4));
}

/// Like `missing`, but the members are connected. A member that sends heartbeats yet is not `reached` does not vote.
fn connected(names: &[&str], heard: bool) -> Situation {
    let mut situation = missing(names);
    let members = situation.groups.iter_mut().flat_map(|group| &mut group.members);
    members.for_each(|member| (member.connected, member.heard) = (true, heard));
    situation
}

fn mute(names: &[&str]) -> Situation {
    connected(names, true)
}

#[test]
fn a_connected_but_silent_member_is_reported_as_hung_or_on_a_stalled_link() {
    check([
        (
            connected(&["n1"], false),
            true,
            &["VALIDATOR_DOWN"],
            "n1 is connected to n0 but silent; group 1 continues with 3 validators (quorum is 3). Check \
             whether n1 is paused or hung, or repair the network between n0 and it: one more failure will \
             halt the group.",
        ),
        (
            connected(&["n2"], false),
            true,
            &["DEAD_LEADER"],
            "n2 is connected to n0 but silent, and is the leader of group 1 in view 14: the next \
             transaction must wait",
        ),
        (
            connected(&["n1", "n3"], false),
            false,
            &["NO_QUORUM"],
            "n1 and n3 are connected to n0 but silent, so groups 0 and 1 have only 2 of the 3 validators \
             needed for a quorum and produce no blocks. Check whether n1 and n3 are paused or hung, or \
             repair",
        ),
    ]);
}

#[test]
fn running_members_that_do_not_vote_are_not_reported_as_down() {
    let paused = Situation { voting_paused: true, ..mute(&["n0"]) };
    let mut slow = mute(&["n0"]);
    slow.groups[1].waits_for_disk = true;
    let mut one_dead = mute(&["n0", "n1", "n2"]);
    one_dead.groups.iter_mut().for_each(|group| group.members[2].connected = false);
    check([
        (
            mute(&["n1"]),
            true,
            &["NOT_VOTING"],
            "n1 is running but not voting: groups 0 and 1 continue without it. Call node_explain on n1.",
        ),
        (
            mute(&["n1", "n2"]),
            false,
            &["NO_QUORUM"],
            "n1 and n2 are running but not voting, so groups 0 and 1 have only 2 of the 3 validators needed \
             for a quorum and produce no blocks. Call node_explain on n1 and n2: 1 more is needed.",
        ),
        (
            paused,
            true,
            &["NOT_VOTING"],
            "n0 is not voting: voting was paused through its admin socket. Call admin_resumeVoting on n0's \
             admin socket to resume.",
        ),
        (
            slow,
            true,
            &["NOT_VOTING"],
            "n0 is not voting: its disk can't keep up with the group. Check n0's disk and other processes \
             that write to it",
        ),
        (
            one_dead,
            false,
            &["NO_QUORUM", "NOT_VOTING"],
            "n2 can't be reached from n0, and n1 is running but not voting, and n0 itself is not voting, so \
             groups 0 and 1 have only 1 of the 3 validators",
        ),
    ]);
}

#[test]
fn missing_members_are_reported_with_their_impact() {
    let mut one_group = missing(&[]);
    one_group.groups[1] = group(1, &["n1", "n3"]);
    let mut turn = missing(&["n2"]);
    turn.groups.iter_mut().for_each(|group| group.next_timeout_ms = Some(400));
    check([
        (
            missing(&["n2", "n3"]),
            false,
            &["NO_QUORUM"],
            "n2 and n3 can't be reached from n0, so groups 0 and 1 have only 2 of the 3 validators needed \
             for a quorum and produce no blocks. Start n2 and n3 (on a local network: `witan testnet start \
             n2 n3`), or repair the network between n0 and them: 1 more is needed.",
        ),
        (
            one_group,
            false,
            &["GROUP_WITHOUT_QUORUM"],
            "n1 and n3 can't be reached from n0, so group 1 has only 2 of the 3 validators",
        ),
        (
            missing(&["n2"]),
            true,
            &["DEAD_LEADER"],
            "n2 can't be reached from n0, and is the leader of group 1 in view 14: the next transaction \
             must wait for its view to time out, and then one of the 3 reachable validators takes over. \
             Start n2 (on a local network: `witan testnet start n2`)",
        ),
        (
            turn,
            true,
            &["DEAD_LEADER"],
            "n2 can't be reached from n0, and is the leader of group 1 in view 14: its view times out in 0.4 s",
        ),
        (
            missing(&["n1"]),
            true,
            &["VALIDATOR_DOWN"],
            "n1 can't be reached from n0; group 1 continues with 3 validators (quorum is 3). Start n1 (on a \
             local network: `witan testnet start n1`), or repair the network between n0 and it: one more \
             failure will halt the group.",
        ),
    ]);
    assert!(!explain(&missing(&["n1", "n2"])).progressing);
    assert!(explain(&missing(&["n1"])).progressing);
}

#[test]
fn a_stalled_group_with_a_quorum_reports_its_leader() {
    let mut stuck = well();
    stuck.groups[1].stalled = Duration::from_secs(42);
    stuck.groups[1].timeouts = 5;
    check([(
        stuck.clone(),
        false,
        &["NO_PROGRESS"],
        "n2 leads group 1, which has produced no block for 42 s although work is pending and n0 reaches 4 \
         validators (quorum is 3): 5 consecutive views timed out.",
    )]);
    assert!(!explain(&stuck).progressing);
    stuck.groups[1].stalled = Duration::from_secs(29);
    assert!(explain(&stuck).ready, "time-outs alone take some seconds");
}

#[test]
fn clock_skew_is_attributed_to_the_outlier() {
    let clocks = |ahead: &[(&str, i64)]| {
        let clocks = ahead.iter().map(|(name, ms)| ((*name).to_owned(), *ms)).collect();
        Situation { clocks, ..well() }
    };
    let limit = 1_500;
    check([
        (clocks(&[("n1", -limit), ("n2", 3), ("n3", limit)]), true, &[], "n0 is healthy"),
        (
            clocks(&[("n1", -5_000), ("n2", -5_002), ("n3", -4_990)]),
            false,
            &["CLOCK_SKEW"],
            "n0's clock is 5.0 s ahead of the clocks of n1, n2 and n3. Synchronize n0's clock (NTP)",
        ),
        (
            clocks(&[("n1", 9_000), ("n2", 9_000)]),
            false,
            &["CLOCK_SKEW"],
            "n0's clock is 9.0 s behind the clocks of n1 and n2.",
        ),
        (
            clocks(&[("n1", 3_600_000), ("n2", 3), ("n3", 0)]),
            true,
            &["CLOCK_SKEW"],
            "n1's clock is 3600 s ahead of n0's. Synchronize n1's clock (NTP)",
        ),
        (
            clocks(&[("n1", -5_000), ("n2", 3)]),
            true,
            &["CLOCK_SKEW"],
            "n1's clock is 5.0 s behind n0's. Synchronize n1's clock (NTP)",
        ),
        (clocks(&[("n1", i64::MIN)]), true, &["CLOCK_SKEW"], "n1's clock is 9223372036854775 s behind n0's."),
    ]);
}

#[test]
fn future_block_time_is_reported_unless_clock_skew_explains_it() {
    let ahead = |ahead_ms, clocks| {
        let groups = vec![group(0, &[]), GroupSituation { ahead_ms, ..group(1, &[]) }];
        Situation { groups, clocks, ..well() }
    };
    let behind = vec![("n1".to_owned(), 9_000), ("n2".to_owned(), 9_000)];
    check([
        (ahead(1_500, Vec::new()), true, &[], "n0 is healthy"),
        (
            ahead(60_000, Vec::new()),
            true,
            &["CLOCK_SKEW"],
            "The latest block of group 1 is 60 s ahead of n0's clock: transactions that expire before its \
             time are rejected.",
        ),
        (ahead(9_000, behind), false, &["CLOCK_SKEW"], "n0's clock is 9.0 s behind the clocks of n1 and n2."),
    ]);
}

#[test]
fn low_disk_space_is_reported_and_the_node_stays_ready() {
    let (mut own, mut shard) = (well(), well());
    own.space.measure(100_900_000, 160_000_000);
    shard.space.groups.insert(GroupId(1), vec!["n1".into(), "n2".into()]);
    assert_eq!([&own, &shard].map(|situation| health(situation).warnings.len()), [1, 1]);
    check([
        (
            own,
            true,
            &["LOW_DISK"],
            "n0 refuses new writes: its free disk space fell below storage.refuse_below_bytes (160 MB). It has \
             100 MB, and needs 170 MB to resume.",
        ),
        (shard, true, &["LOW_DISK"], "Group 1 refuses new writes because disk space is low on n1 and n2."),
    ]);
}

#[test]
fn overload_is_reported_with_the_age_of_the_queue() {
    let waits = |messages, transactions| {
        let [messages, transactions] = [messages, transactions].map(Duration::from_millis);
        Situation { queues: crate::health::backlog::QueueAges { messages, transactions }, ..well() }
    };
    check([
        (waits(999, 999), true, &[], "n0 is healthy"),
        (
            waits(3_200, 5_000),
            true,
            &["OVERLOADED"],
            "n0 is overloaded: messages from validators wait 3.2 s in its queue.",
        ),
        (waits(10, 1_500), true, &["OVERLOADED"], "n0 is overloaded: transactions wait 1.5 s in its queue."),
    ]);
}

#[test]
fn a_slow_disk_is_reported_and_the_node_stays_ready() {
    let disk = |syncs, ms, under_way: Option<u64>| {
        let took = Duration::from_millis(ms);
        let under_way = under_way.map(Duration::from_millis);
        Situation {
            disk: DiskFigures { syncs, median: took, longest: took * 2, last: took, under_way },
            ..well()
        }
    };
    check([
        (disk(9, 499, Some(1_999)), true, &[], "n0 is healthy"),
        (disk(2, 900, None), true, &[], "n0 is healthy"),
        (
            disk(9, 1_500, None),
            true,
            &["SLOW_DISK"],
            "n0's disk is slow: the last 9 fsyncs of its consensus log took a median of 1.5 s and a maximum \
             of 3.0 s. Check",
        ),
        (
            disk(0, 0, Some(4_000)),
            true,
            &["SLOW_DISK"],
            "n0's disk is slow: an fsync of its consensus log has been running for 4.0 s.",
        ),
    ]);
}

#[test]
fn an_old_backlog_is_reported_for_any_group_and_leaves_the_node_ready() {
    let waits = |group: u32, seconds: u64| Situation {
        backlog_ages: [(GroupId(group), Duration::from_secs(seconds))].into(),
        ..well()
    };
    let (follower, mut slow) = (Situation { is_validator: false, ..waits(2, 11) }, waits(1, 11));
    slow.parameters.base_timeout_ms *= 2;
    assert_eq!(health(&follower).warnings[0].reason, "OLD_BACKLOG");
    let text = "n0 has a backlog for group 1: an accepted transaction has waited 11 s.";
    check([
        (waits(1, 10), true, &[], "n0 is healthy"),
        (slow, true, &[], "n0 is healthy"),
        (waits(1, 11), true, &["OLD_BACKLOG"], text),
        (follower, true, &["OLD_BACKLOG"], "n0 has a backlog for group 2"),
    ]);
}

#[test]
fn a_full_mempool_makes_the_node_unready_only_if_it_does_not_drain() {
    let full = |mut situation: Situation, stalled| {
        situation.groups[1].mempool.transactions = 100;
        situation.groups[1].stalled = Duration::from_secs(stalled);
        situation
    };
    let text = "n0's mempool for group 1 is full (100 of 100 transactions, 0 of 1000 bytes), so new transactions are \
     rejected.";
    check([
        (full(well(), 4), true, &["MEMPOOL_FULL"], text),
        (full(well(), 5), false, &["MEMPOOL_FULL"], text),
    ]);
    let stands = explain(&full(missing(&["n2", "n3"]), 0));
    let reasons: Vec<&str> = stands.findings.iter().map(|it| it.reason.as_str()).collect();
    assert_eq!(reasons, ["NO_QUORUM", "MEMPOOL_FULL"]);
    assert_eq!(stands.findings[1].fix, "It will drain once group 1 produces blocks again.");
    let mut bytes = well();
    bytes.groups[1].mempool.bytes = 950;
    assert_eq!(explain(&bytes).findings[0].reason, "MEMPOOL_FULL");
}

#[test]
fn a_syncing_node_reports_its_progress_and_speed() {
    let behind = |blocks: u64, speed| {
        let mut situation = well();
        situation.groups[1].sealed_elsewhere = 12 + blocks;
        situation.groups[1].seal_rate = speed;
        situation
    };
    check([
        (behind(16, None), true, &[], "n0 is healthy"),
        (
            behind(300, Some(100)),
            false,
            &["SYNCING"],
            "n0 is catching up: it has sealed block 12 of 312 in group 1, and is fetching the remaining 300 \
             from n1, n2 and n3. Wait: at the recent rate of 100 blocks per second this takes 3.0 s, plus \
             the time for new blocks",
        ),
        (
            behind(17, Some(0)),
            false,
            &["SYNCING"],
            "n0 is catching up: it has sealed block 12 of 29 in group 1",
        ),
    ]);
}

#[test]
fn a_locked_key_reports_the_members_of_the_coordinating_group() {
    let elsewhere =
        RemoteGroup { group: GroupId(2), members: members(&["n2", "n3"]), quorum: 3, has_views: false };
    let apart = Situation { locks: vec![lock(2)], elsewhere: vec![elsewhere], ..well() };
    let young = Situation { locks: vec![Lock { age: Duration::from_secs(4), ..lock(1) }], ..well() };
    check([
        (
            apart,
            true,
            &["LOCKED_KEY", "GROUP_WITHOUT_QUORUM"],
            "n2 and n3 can't be reached from n0, and group 2 can't decide without them, so transaction \
             0x5678… has kept \"account\" and 1 more keys of group 1 locked since block 7, 8.0 s ago. Start \
             n2 and n3",
        ),
        (
            Situation { locks: vec![lock(2)], ..well() },
            true,
            &["LOCKED_KEY"],
            "n0 is waiting for group 2, so transaction 0x5678…",
        ),
        (young, true, &[], "n0 is healthy"),
    ]);
}

#[test]
fn a_lock_in_a_group_without_a_quorum_blames_no_other_group() {
    let locks = vec![Lock { phase: Some(witan_rpc::Phase::Precommitted), ..lock(2) }];
    let findings = explain(&Situation { locks, ..missing(&["n2", "n3"]) }).findings;
    let text = &findings.iter().find(|it| it.reason == "LOCKED_KEY").unwrap().text;
    assert!(text.contains("group 1 can't decide without them") && text.ends_with("8.0 s ago."), "{text}");
}

#[test]
fn startup_shutdown_hangs_and_injected_faults_are_reported() {
    check([
        (Situation { groups: Vec::new(), ..well() }, false, &["STARTING"], "n0 is starting"),
        (Situation { stopping: true, ..well() }, false, &["STOPPING"], "n0 is shutting down"),
        (
            Situation { live: false, ..well() },
            false,
            &["STALLED"],
            "n0's event loop has been stalled for 5 seconds.",
        ),
        (
            Situation { faults: vec!["it is cut off from n1".into()], ..well() },
            true,
            &["FAULT"],
            "n0 has 1 injected fault: it is cut off from n1. Clear it with `witan testnet fault heal`, or \
             call fault_clear on n0.",
        ),
    ]);
    assert!(!explain(&Situation { live: false, ..well() }).progressing);
}

#[test]
fn an_explanation_stays_short_for_any_number_of_nodes() {
    let crowd: Vec<String> = (0..100).map(|number| format!("n{number}")).collect();
    assert_eq!(listed(&crowd), "n0, n1, n2, n3, n4, n5, n6, n7 and 92 more");
    let mut large = well();
    large.groups.truncate(1);
    large.groups[0].quorum = 67;
    large.groups[0].members = crowd
        .iter()
        .map(|name| Member {
            name: name.clone(),
            reached: name == "n0",
            connected: false,
            heard: false,
            is_me: name == "n0",
        })
        .collect();
    let explanation = explain(&large);
    assert_eq!(explanation.findings[0].nodes.len(), 8);
    assert!(
        explanation
            .summary
            .starts_with("n1, n2, n3, n4, n5, n6, n7, n8 and 91 more can't be reached from n0")
    );
}

#[test]
fn an_injected_fault_reports_its_direction() {
    use crate::chaos::faults::Fault;
    use witan_p2p::Cut;
    let nodes: Vec<_> = [1, 2].map(|byte| witan_types::NodeId(witan_types::Hash([byte; 32]))).to_vec();
    let words = |fault: &Fault| words::describe_fault(fault, |node| format!("n{}", node.0.0[0]));
    for (offset_ms, expected) in
        [(500, "its clock is set 500 ms ahead"), (-500, "its clock is set 500 ms behind")]
    {
        assert_eq!(words(&Fault::Clock { offset_ms }), expected);
    }
    for (cut, expected) in [
        (Cut::Both, "it is cut off from n1 and n2"),
        (Cut::In, "it receives nothing from n1 and n2"),
        (Cut::Out, "it can't send to n1 and n2"),
    ] {
        assert_eq!(words(&Fault::Network { nodes: nodes.clone(), cut }), expected);
    }
    let delay = std::time::Duration::from_millis(40);
    let line = witan_p2p::Line { delay, loss_percent: 30, ..witan_p2p::Line::default() };
    let told = words(&Fault::Line { nodes: nodes.clone(), line });
    assert!(told.ends_with("is degraded: 40 ms of delay, 30% lost"), "{told}");
}

#[test]
fn the_remedy_depends_on_the_state_of_the_link() {
    use super::situation::Link;
    let fix = |mut situation: Situation, link| {
        situation.links.insert("n1".into(), link);
        explain(&situation).findings.remove(0).fix
    };
    let unreachable = fix(missing(&["n1"]), Link::Unreachable("v1.example:27000".into()));
    assert!(
        unreachable.starts_with("n1 is running, but n0 cannot connect to v1.example:27000"),
        "{unreachable}"
    );
    assert!(unreachable.contains("p2p.advertise on n1") && !unreachable.contains("Start"));
    assert!(fix(missing(&["n1"]), Link::NoAddress).contains("add it to p2p.peers"));
    assert!(
        fix(connected(&["n1"], false), Link::Connected(12))
            .starts_with("Check whether n1 (suspicion 12) is paused")
    );
}

#[test]
fn a_lock_is_not_old_while_slow_blocks_explain_it() {
    let usual = Situation { locks: vec![lock(1)], ..well() };
    let parameters = witan_types::genesis::Parameters::for_block_time(60_000);
    assert!(!explain(&usual).findings.is_empty());
    assert!(explain(&Situation { parameters, ..usual }).findings.is_empty());
}
