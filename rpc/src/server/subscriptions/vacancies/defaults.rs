//! The positions that clients fill in for the running groups that a program omits: the first block of an added shard, and
//! the next block of any other group. Both can be wrong for a shard that a scan omitted.

use super::{Past, Tenures};
use crate::error::RpcError;
use crate::server::backend::followed::{Departure, ShardHistory};
use crate::server::subscriptions::cursors::{block, is_readable, lags, last_freeze, syncing, vacated_after};
use crate::view::{Bookmark, Position};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{GroupId, Height};

/// Recognizes a default among positions with generations. It has none, and unlike an event's position, no index.
pub(super) fn is_default(
    given: &Bookmark,
    shards: &[ShardHistory],
    tenures: &(impl Tenures + ?Sized),
) -> bool {
    let empties = |it: &Departure| it.frozen_at.is_none_or(|height| tenures.is_vacant(given.group, height));
    let fits = |it: &ShardHistory| {
        if it.is_added { given.height == 1 } else { it.departures.iter().rev().any(empties) }
    };
    given.generation.is_none()
        && given.index == 0
        && shards.iter().any(|it| it.group == given.group && fits(it))
}

/// Checks positions without generations, among which a default looks like the program's own choice. Where the difference
/// matters, either guess could give a wrong answer, so they are refused.
pub(super) fn screen(
    given: &[Bookmark],
    shards: &[ShardHistory],
    tenures: &(impl Tenures + ?Sized),
) -> Result<Vec<Bookmark>, RpcError> {
    let mut positions: BTreeMap<GroupId, Position> =
        given.iter().map(|it| (it.group, it.position())).collect();
    // A client that fills in any group fills in this one.
    if !positions.contains_key(&GroupId::ROOT) {
        return Ok(given.to_vec());
    }
    // A shard may have retired since the client saw it running.
    let added = shards.iter().filter(|it| it.is_added && it.tip.is_ok());
    let unread: Vec<&ShardHistory> =
        added.filter(|it| positions.get(&it.group) == Some(&block(it.group, 1))).collect();
    let mut others = positions.clone();
    others.retain(|group, _| unread.iter().all(|it| it.group != *group));
    let past = Past::of(others.clone(), shards);
    require_no_skipped_refill(&past, tenures)?;
    if unread.is_empty() {
        return Ok(given.to_vec());
    }
    past.require_known(tenures)?;
    // Only a subscription gives out an index, and only after the changes of the slots' former owners.
    others.retain(|_, it| it.index > 0);
    let delivered = Past::of(others, shards);
    for shard in unread {
        let (group, departures) = (shard.group, past.departures(shard));
        let has_left = !departures.is_empty() && departures.iter().all(|it| past.has(it));
        if !has_left || !tenures.is_vacant(group, last_freeze(departures).ok_or_else(|| lags(shard))?) {
            continue;
        }
        if !departures.iter().all(|it| delivered.has(it)) {
            let expected =
                format!("positions with their generations, or `group` to replay the emptied shard {group}");
            return Err(RpcError::parameter("from", expected));
        }
        positions.insert(group, vacated_after(group, departures.len()));
    }
    Ok(positions.into_values().map(Bookmark::from).collect())
}

/// Fails if a position in a shard of genesis is beyond the move that refilled it, while other positions precede that move.
fn require_no_skipped_refill(past: &Past<'_>, tenures: &(impl Tenures + ?Sized)) -> Result<(), RpcError> {
    let upcoming = upcoming_arrivals(past);
    let of_genesis = past.shards.values().filter(|it| !it.is_added && it.had_slots());
    for position in of_genesis.filter_map(|it| past.listed.get(&it.group)).filter(|it| it.index == 0) {
        let group = position.group;
        let departures = past.shards.values().flat_map(|it| &it.departures);
        let recorded: BTreeSet<Height> =
            departures.filter(|it| it.target == group).filter_map(|it| it.arrived_at).collect();
        for (source, height) in tenures.gains(group) {
            // A subscription waits in the block after an arrival while it reads the source.
            let last = height.saturating_add(Height::from(past.listed.contains_key(&source)));
            let skips = || position.height > last && tenures.is_vacant(group, height);
            if upcoming.contains(&(group, height)) && skips() {
                return Err(regained(group));
            }
            if !recorded.contains(&height) && skips() {
                return Err(syncing(format!("this node has not seen the end of a move into shard {group}")));
            }
        }
    }
    Ok(())
}

/// The target and height of each arrival that follows a listed position, directly or through other moves. In a shard that
/// the node lacks, the height is 0, so that all its departures follow.
fn upcoming_arrivals(past: &Past<'_>) -> BTreeSet<(GroupId, Height)> {
    let is_hosted = |group: GroupId| past.shards.get(&group).is_some_and(|it| it.tip.is_ok());
    let starts = past.listed.values().filter(|it| is_readable(**it) && is_hosted(it.group));
    let mut queue: BTreeSet<(Height, GroupId)> = starts.map(|it| (it.height, it.group)).collect();
    let (mut earliest, mut arrivals) = (BTreeMap::<GroupId, Height>::new(), BTreeSet::new());
    while let Some((from, group)) = queue.pop_first() {
        if earliest.get(&group).is_some_and(|it| *it <= from) {
            continue;
        }
        earliest.insert(group, from);
        for departure in past.shards.get(&group).into_iter().flat_map(|it| &it.departures) {
            let follows = !is_hosted(group) || departure.frozen_at.is_some_and(|it| it >= from);
            let arrived_at = if is_hosted(departure.target) { departure.arrived_at } else { Some(0) };
            if let Some(height) = arrived_at.filter(|_| follows) {
                arrivals.insert((departure.target, height));
                queue.insert((height, departure.target));
            }
        }
    }
    arrivals
}

pub(super) fn regained(group: GroupId) -> RpcError {
    RpcError::parameter(
        "from",
        format!("the positions of a new scan, because shard {group} has regained slots"),
    )
}
