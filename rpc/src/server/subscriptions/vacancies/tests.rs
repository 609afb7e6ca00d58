use super::*;
use crate::parameter::Since;
use crate::server::subscriptions::cursors::{Cursors, Subject};
use crate::view::Generation;

const TIP: Height = 100;

/// A node's view of a network whose genesis has the shards 1 and 2. All blocks are numbered by one clock.
#[derive(Clone)]
struct Node {
    shards: Vec<ShardHistory>,
    /// The target, source and height of each move.
    gains: Vec<(GroupId, GroupId, Height)>,
    empties_shards: bool,
}

impl Tenures for Node {
    fn gains(&self, group: GroupId) -> Vec<(GroupId, Height)> {
        self.gains.iter().filter(|it| it.0 == group).map(|it| (it.1, it.2)).collect()
    }

    fn is_vacant(&self, group: GroupId, _: Height) -> bool {
        self.empties_shards && group != GroupId(1)
    }
}

impl Node {
    /// Each move has a source, a target and the height of its freeze. The slots arrive two blocks later.
    fn after(moves: &[(u32, u32, Height)], retired: &[u32], elsewhere: &[u32]) -> Node {
        let known = |group: u32, height: Height| (!elsewhere.contains(&group)).then_some(height);
        let shard = |id: u32| {
            let departure = |&(source, target, height): &(u32, u32, Height)| Departure {
                target: GroupId(target),
                arrived_at: known(target, height + 2),
                frozen_at: known(source, height),
            };
            ShardHistory {
                group: GroupId(id),
                is_added: id > 2,
                is_retired: retired.contains(&id),
                tip: known(id, TIP).ok_or(RpcError::NotHosted { group: GroupId(id), nodes: Vec::new() }),
                departures: moves.iter().filter(|it| it.0 == id).map(departure).collect(),
            }
        };
        let gains =
            moves.iter().filter_map(|it| Some((GroupId(it.1), GroupId(it.0), known(it.1, it.2 + 2)?)));
        Node { shards: (1..=4).map(shard).collect(), gains: gains.collect(), empties_shards: true }
    }

    /// The blocks from which a subscription reads the shards after the first.
    fn resume(&self, from: &[Bookmark]) -> Result<Vec<(u32, Height)>, &'static str> {
        let hosted = self.shards.iter().filter(|it| it.tip.is_ok()).map(|it| it.group);
        let heads = hosted.chain([GroupId::ROOT]).map(|group| (group, TIP)).collect();
        let from = complete_positions(from, &self.shards, self).map_err(|error| error.reason())?;
        let cursors =
            Cursors::open(Subject::State, (None, Some(Since::Bookmarks(from))), &heads, &self.shards);
        let readable = cursors.map_err(|error| error.reason())?.readable();
        Ok(readable.iter().skip(2).map(|it| (it.group.0, it.height)).collect())
    }
}

fn scanned(positions: &[(u32, Height)]) -> Vec<Bookmark> {
    positions
        .iter()
        .map(|it| Bookmark::new(block(GroupId(it.0), it.1), Some(Generation::default())))
        .collect()
}

#[test]
fn shards_that_were_drained_before_a_scan_are_not_replayed_in_any_order_or_placement() {
    for moves in [[(4, 3, 10), (3, 1, 20)], [(3, 4, 10), (4, 1, 20)]] {
        for elsewhere in [&[][..], &[3], &[4], &[3, 4]] {
            let node = Node::after(&moves, &[3, 4], elsewhere);
            assert_eq!(
                node.resume(&scanned(&[(1, 50), (2, 50)])),
                Ok(vec![(2, 50)]),
                "{moves:?} {elsewhere:?}"
            );
        }
    }
}

#[test]
fn shards_that_came_and_went_after_a_scan_are_replayed() {
    let node = Node::after(&[(4, 3, 60), (3, 1, 70)], &[3, 4], &[]);
    assert_eq!(node.resume(&scanned(&[(1, 50), (2, 50)])), Ok(vec![(2, 50), (3, 1), (4, 1)]));
}

#[test]
fn a_shard_that_was_empty_during_a_scan_resumes_after_its_last_slots_left() {
    for (empty, other) in [(2, 3), (3, 2)] {
        let moves = [(empty, 1, 10), (1, 4, 55), (4, empty, 60), (empty, 1, 70)];
        let from = scanned(&[(1, 50), (other, 50)]);
        let resumed = Node::after(&moves, &[4], &[]).resume(&from).unwrap();
        assert!(resumed.contains(&(empty, 10)) && resumed.contains(&(4, 1)), "{resumed:?}");
        assert_eq!(Node::after(&moves, &[4], &[empty]).resume(&from), Err("NOT_FOUND"));
    }
}

#[test]
fn a_position_that_a_client_has_filled_in_is_corrected_or_refused() {
    let with =
        |group, height| [scanned(&[(1, 50), (4, 50)]), vec![block(GroupId(group), height).into()]].concat();
    let node = Node::after(&[(2, 1, 10), (3, 1, 20), (1, 2, 60)], &[], &[]);
    assert_eq!(node.resume(&with(3, 1)), Ok(vec![(2, 10), (3, 20), (4, 50)]));
    assert_eq!(node.resume(&with(2, 63)), Ok(vec![(2, 63), (3, 20), (4, 50)]));
    assert_eq!(node.resume(&with(2, 64)), Err("BAD_PARAMETER"));
}

#[test]
fn an_unlisted_shard_that_kept_some_slots_starts_as_usual() {
    let node = Node { empties_shards: false, ..Node::after(&[(2, 1, 10), (3, 1, 20)], &[], &[]) };
    assert_eq!(node.resume(&scanned(&[(1, 50), (4, 50)])), Ok(vec![(2, TIP + 1), (3, 1), (4, 50)]));
}

#[test]
fn a_node_whose_root_group_lacks_the_end_of_a_past_move_asks_to_retry() {
    let mut node = Node::after(&[(3, 1, 10)], &[], &[]);
    node.shards[2].departures.clear();
    assert_eq!(node.resume(&scanned(&[(1, 50), (2, 50), (4, 50)])), Err("SYNCING"));
    assert!(node.resume(&scanned(&[(1, 12), (2, 50), (4, 50)])).is_ok());
}

#[test]
fn the_position_of_an_event_counts_without_a_generation() {
    let event = |group| Bookmark::from(Position { index: 1, ..block(GroupId(group), 80) });
    let node = Node::after(&[(4, 3, 10), (3, 1, 20)], &[3, 4], &[]);
    assert_eq!(node.resume(&[scanned(&[(2, 50)]), vec![event(1)]].concat()), Ok(vec![(2, 50)]));
    let refilled = Node::after(&[(2, 1, 10), (1, 2, 60)], &[], &[]);
    let from = [scanned(&[(1, 50), (3, 50), (4, 50)]), vec![event(2)]].concat();
    assert_eq!(refilled.resume(&from), Ok(vec![(2, 80), (3, 50), (4, 50)]));
}

#[test]
fn an_emptied_shard_is_replayed_on_request() {
    let node = Node::after(&[(3, 1, 10)], &[3], &[]);
    let from = scanned(&[(1, 50), (2, 50), (3, 1), (4, 50)]);
    let plain: Vec<Bookmark> = from.iter().map(|it| it.position().into()).collect();
    for from in [from, plain] {
        assert_eq!(node.resume(&from), Ok(vec![(2, 50), (3, 1), (4, 50)]));
    }
}

/// Positions without generations as a client sends them, with one in the root group.
fn stripped(positions: &[(u32, Height)]) -> Vec<Bookmark> {
    [(0, TIP + 1)].iter().chain(positions).map(|it| block(GroupId(it.0), it.1).into()).collect()
}

#[test]
fn stripped_positions_never_replay_a_shard_that_a_client_has_filled_in() {
    let from = stripped(&[(1, 50), (2, 50), (3, 1)]);
    let retired_since = Node::after(&[(4, 3, 10), (3, 1, 20)], &[3, 4], &[]);
    assert_eq!(retired_since.resume(&from), Err("BAD_PARAMETER"));
    let mut node = Node::after(&[(4, 3, 10), (3, 1, 20)], &[4], &[]);
    assert_eq!(node.resume(&from), Err("BAD_PARAMETER"));
    let mut after_event = from.clone();
    after_event[1].index = 1;
    assert_eq!(node.resume(&after_event), Ok(vec![(2, 50), (3, 20)]));
    node.shards[2].departures.clear();
    assert_eq!(node.resume(&from), Err("SYNCING"));
}

#[test]
fn stripped_positions_never_skip_the_changes_of_a_refilled_shard() {
    let mut node = Node::after(&[(2, 1, 10), (1, 2, 60)], &[], &[]);
    for height in [50, 60] {
        assert_eq!(node.resume(&stripped(&[(1, height), (2, 64)])), Err("BAD_PARAMETER"));
    }
    node.shards[0].departures.clear();
    assert_eq!(node.resume(&stripped(&[(1, 50), (2, 64)])), Err("SYNCING"));
    for elsewhere in [&[][..], &[4]] {
        let node = Node::after(&[(2, 1, 10), (1, 4, 55), (4, 2, 60)], &[4], elsewhere);
        assert_eq!(node.resume(&stripped(&[(1, 50), (2, 63)])), Err("BAD_PARAMETER"), "{elsewhere:?}");
    }
}

#[test]
fn a_stripped_position_counts_beside_one_with_a_generation() {
    let node = Node::after(&[(4, 3, 10), (3, 1, 20)], &[3, 4], &[]);
    assert_eq!(node.resume(&[stripped(&[(1, 50)]), scanned(&[(2, 50)])].concat()), Ok(vec![(2, 50)]));
}

#[test]
fn unambiguous_positions_need_no_generations() {
    let drained = Node::after(&[(4, 3, 10), (3, 1, 20)], &[3, 4], &[]);
    assert_eq!(drained.resume(&stripped(&[(1, 50), (2, 50)])), Ok(vec![(2, 50)]));
    let emptied = Node::after(&[(3, 1, 20)], &[], &[]);
    let refilled = Node::after(&[(2, 1, 10), (1, 2, 60)], &[], &[]);
    for (node, heights) in [
        (&drained, [50, 50, 0, 0]),
        (&emptied, [1, 1, 1, 1]),
        (&emptied, [22, 50, 1, 1]),
        (&emptied, [50, 50, 0, 1]),
        (&refilled, [50, 63, 1, 1]),
        (&refilled, [61, 80, 1, 1]),
    ] {
        let from: Vec<(u32, Height)> = (1..).zip(heights).collect();
        assert_eq!(node.resume(&stripped(&from)), Ok(from[1..].to_vec()));
    }
}
