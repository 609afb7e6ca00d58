use super::Subject::{Account, Blocks, State};
use super::*;

const TIP: Height = 50;
/// The block of a drained shard that froze its slots, and the block of shard 1 in which they arrived.
const FROZEN: Height = 20;
const ARRIVED: Height = 30;

fn at(group: u32, height: Height) -> Position {
    block(GroupId(group), height)
}

/// Genesis has the shards 1 and 2.
fn running(group: u32) -> ShardHistory {
    ShardHistory::running(GroupId(group), group > 2, TIP)
}

fn drained(group: u32) -> ShardHistory {
    let departures =
        vec![Departure { target: GroupId(1), arrived_at: Some(ARRIVED), frozen_at: Some(FROZEN) }];
    ShardHistory { is_retired: true, departures, ..running(group) }
}

fn elsewhere(shard: ShardHistory) -> ShardHistory {
    ShardHistory { tip: Err(RpcError::NotHosted { group: shard.group, nodes: Vec::new() }), ..shard }
}

/// Subscribes on a node with shard 1 and `other`.
fn open(subject: Subject, since: Option<Since>, other: ShardHistory) -> Result<Cursors, &'static str> {
    let shards = [running(1), other];
    let heads = shards.iter().filter(|it| it.tip.is_ok()).map(|it| (it.group, TIP)).collect();
    Cursors::open(subject, (None, since), &heads, &shards).map_err(|error| error.reason())
}

/// The resulting position in `other`.
fn resume(
    subject: Subject,
    from: &[Position],
    other: ShardHistory,
) -> Result<Option<Position>, &'static str> {
    let group = other.group;
    open(subject, Some(Since::Positions(from.to_vec())), other).map(|it| it.positions.get(&group).copied())
}

#[test]
fn an_unlisted_shard_starts_at_its_next_block_or_if_added_at_its_first() {
    assert!(open(State, None, running(3)).unwrap().all().eq([at(1, TIP + 1), at(3, TIP + 1)]));
    assert_eq!(resume(State, &[at(1, 5)], running(2)), Ok(Some(at(2, TIP + 1))));
    assert_eq!(resume(State, &[at(1, 5)], running(3)), Ok(Some(at(3, 1))));
}

#[test]
fn a_node_that_lags_refuses_with_a_retryable_error() {
    for ahead in [at(1, TIP + 2), Position { index: 1, ..at(1, TIP + 1) }] {
        assert_eq!(resume(State, &[at(3, 1), ahead], running(2)), Err("FUTURE_HEIGHT"));
    }
    assert_eq!(resume(State, &[at(2, 5).ended()], running(2)), Err("SYNCING"));
    let departures = vec![Departure { target: GroupId(1), arrived_at: None, frozen_at: None }];
    assert_eq!(resume(State, &[], elsewhere(ShardHistory { departures, ..drained(3) })), Err("SYNCING"));
}

#[test]
fn unknown_groups_and_an_end_in_the_root_group_are_invalid() {
    assert_eq!(resume(State, &[at(3, 1)], running(2)), Err("BAD_PARAMETER"));
    let from = (None, Some(Since::Positions(vec![at(0, 1).ended()])));
    let opened = Cursors::open(Blocks, from, &[(GroupId::ROOT, TIP)].into(), &[]);
    assert_eq!(opened.unwrap_err().reason(), "BAD_PARAMETER");
}

#[test]
fn a_retired_shard_ends_after_its_last_possible_event() {
    for (subject, end) in [(State, FROZEN), (Account, TIP + 1), (Blocks, TIP + 1)] {
        assert_eq!(resume(subject, &[at(2, end - 1)], drained(2)), Ok(Some(at(2, end - 1))));
        for height in [end, TIP + 3] {
            assert_eq!(resume(subject, &[at(2, height)], drained(2)), Ok(Some(at(2, height).ended())));
        }
        let emptied = ShardHistory { is_retired: false, ..drained(2) };
        assert_eq!(resume(subject, &[at(2, end)], emptied), Ok(Some(at(2, end))));
    }
}

#[test]
fn a_node_without_a_retired_shard_accepts_only_its_end() {
    for subject in [State, Account, Blocks] {
        let end = at(2, TIP).ended();
        assert_eq!(resume(subject, &[end], elsewhere(drained(2))), Ok(Some(end)));
        assert_eq!(resume(subject, &[at(2, TIP)], elsewhere(drained(2))), Err("NOT_FOUND"));
        let mut live = open(subject, None, running(2)).unwrap();
        assert!(live.reconcile(&[running(1), elsewhere(drained(2))]).is_err());
    }
}

#[test]
fn a_shard_that_came_and_went_while_the_subscriber_was_away_is_replayed_or_an_error() {
    for subject in [State, Account] {
        assert_eq!(resume(subject, &[at(1, ARRIVED)], drained(3)), Ok(Some(at(3, 1))));
        for is_retired in [true, false] {
            let shard = elsewhere(ShardHistory { is_retired, ..drained(3) });
            assert_eq!(resume(subject, &[at(1, ARRIVED)], shard), Err("NOT_FOUND"));
        }
    }
}

#[test]
fn a_shard_that_retired_before_the_subscription_is_not_replayed_or_awaited() {
    for shard in [drained(3), elsewhere(drained(3))] {
        assert_eq!(resume(State, &[at(1, ARRIVED + 1)], shard), Ok(Some(at(3, 0).ended())));
    }
    for group in [2, 3] {
        let fresh = open(State, None, elsewhere(drained(group))).unwrap();
        assert!(!fresh.is_before(GroupId(group), Height::MAX));
        assert!(fresh.is_before(GroupId(4), 1));
    }
}

#[test]
fn a_shard_that_never_had_slots_need_not_be_hosted() {
    assert_eq!(resume(State, &[at(3, 4)], elsewhere(running(3))), Ok(Some(at(3, 4))));
    let retired = elsewhere(ShardHistory { is_retired: true, ..running(3) });
    assert_eq!(resume(State, &[at(3, 4)], retired), Ok(Some(at(3, 4).ended())));
}

#[test]
fn an_emptied_shard_on_other_nodes_resumes_at_a_host_after_the_departures_that_were_past() {
    for group in [2, 3] {
        let mut shard = ShardHistory { is_retired: false, ..drained(group) };
        let from: Vec<Position> = open(State, None, elsewhere(shard.clone())).unwrap().all().collect();
        assert_eq!(resume(State, &from, elsewhere(shard.clone())), Ok(from.last().copied()));
        assert_eq!(resume(State, &from, running(group)), Err("SYNCING"));
        shard.departures.push(Departure { target: GroupId(1), arrived_at: Some(TIP), frozen_at: Some(TIP) });
        assert_eq!(resume(State, &from, shard.clone()), Ok(Some(at(group, FROZEN))));
        assert_eq!(resume(State, &from, elsewhere(shard)), Err("NOT_FOUND"));
    }
}

#[test]
fn a_subscription_does_not_start_between_a_lagging_source_and_its_target() {
    let departures = vec![Departure { target: GroupId(1), arrived_at: Some(ARRIVED), frozen_at: None }];
    let source = ShardHistory { departures, ..running(2) };
    assert_eq!(resume(State, &[at(1, ARRIVED + 2)], source.clone()), Err("SYNCING"));
    assert!(resume(State, &[at(1, ARRIVED + 1)], source).is_ok());
}
