//! Positions for the shards that a consistent scan did not read, because they had given away all their slots.
//!
//! Without one, a subscription would start such a shard at its first block and replay changes from before the scan, or
//! start at its next block and miss what it has gained since. A scan cannot list them, because clients require the same
//! positions on every page, including those from release 0.1.2. They are derived from the other positions instead: a move
//! is past if its slots had arrived before the position in its target.

mod defaults;

use super::cursors::{block, departures_before, last_freeze, syncing, vacated_after};
use crate::error::RpcError;
use crate::server::Backend;
use crate::server::backend::followed::{Departure, ShardHistory};
use crate::view::{Bookmark, Position};
use std::collections::BTreeMap;
use witan_types::{GroupId, Height};

/// The history of slot ownership in the shards that a node hosts.
pub trait Tenures {
    /// The source of each move to a shard, with the shard's block after which it held the slots.
    fn gains(&self, group: GroupId) -> Vec<(GroupId, Height)>;

    /// Whether a shard served no slot in the block at `height`.
    fn is_vacant(&self, group: GroupId, height: Height) -> bool;
}

impl Tenures for dyn Backend {
    fn gains(&self, group: GroupId) -> Vec<(GroupId, Height)> {
        let gains = self.handoffs(group, 0).into_iter().filter(|it| it.target == group);
        gains.map(|it| (it.source, it.height)).collect()
    }

    fn is_vacant(&self, group: GroupId, height: Height) -> bool {
        self.next_with_slots(group, height).is_some()
    }
}

/// Adds a marker for each shard that the positions of a subscription to changes lack, and that was empty at their time.
///
/// # Errors
/// If this node cannot tell yet, or a client may have filled in a position that replays or skips changes.
pub fn complete_positions(
    given: &[Bookmark],
    shards: &[ShardHistory],
    tenures: &(impl Tenures + ?Sized),
) -> Result<Vec<Bookmark>, RpcError> {
    let has_generations = given.iter().any(|it| it.generation.is_some());
    let given = if has_generations { given.to_vec() } else { defaults::screen(given, shards, tenures)? };
    let is_default = |it: &&Bookmark| has_generations && defaults::is_default(it, shards, tenures);
    let listed = given.iter().filter(|it| !is_default(it)).map(|it| (it.group, it.position())).collect();
    let past = Past::of(listed, shards);
    past.require_known(tenures)?;
    let mut completed: BTreeMap<GroupId, Bookmark> = given.iter().map(|it| (it.group, *it)).collect();
    for shard in shards.iter().filter(|it| !past.listed.contains_key(&it.group)) {
        let (group, departures) = (shard.group, past.departures(shard));
        // Without a height, the node lacks the shard or lags in it. The marker then fails unless that does not matter.
        let frozen_at = last_freeze(departures).filter(|_| shard.tip.is_ok());
        if departures.is_empty() || frozen_at.is_some_and(|height| !tenures.is_vacant(group, height)) {
            continue;
        }
        let default = completed.get(&group).map(Bookmark::position).filter(|it| *it != block(group, 1));
        let skips_gain = |position: Position| {
            let skipped = frozen_at.unwrap_or(Height::MAX)..position.height.saturating_sub(1);
            tenures.gains(group).iter().any(|(_, height)| skipped.contains(height))
        };
        match default {
            None => drop(completed.insert(group, vacated_after(group, departures.len()).into())),
            Some(position) if skips_gain(position) => return Err(defaults::regained(group)),
            Some(_) => {}
        }
    }
    Ok(completed.into_values().collect())
}

/// The moves that were complete at some positions.
struct Past<'a> {
    listed: BTreeMap<GroupId, Position>,
    shards: BTreeMap<GroupId, &'a ShardHistory>,
    /// The number of past departures of each shard that was empty.
    counts: BTreeMap<GroupId, usize>,
}

impl<'a> Past<'a> {
    /// Works backwards from the listed shards, since slots may have passed through several empty ones.
    fn of(listed: BTreeMap<GroupId, Position>, shards: &'a [ShardHistory]) -> Past<'a> {
        let counts = listed.values().filter_map(|it| Some((it.group, departures_before(*it)?))).collect();
        let mut past = Past { listed, shards: shards.iter().map(|it| (it.group, it)).collect(), counts };
        let mut is_growing = true;
        while std::mem::take(&mut is_growing) {
            for shard in shards.iter().filter(|it| !past.listed.contains_key(&it.group)) {
                // An empty shard has no move under way, so its past departures precede all others.
                let count = shard.departures.iter().rposition(|it| past.has(it)).map_or(0, |last| last + 1);
                is_growing |= count > past.departures(shard).len();
                past.counts.insert(shard.group, count);
            }
        }
        past
    }

    fn departures<'s>(&self, shard: &'s ShardHistory) -> &'s [Departure] {
        let count = self.counts.get(&shard.group).copied().unwrap_or(0);
        shard.departures.get(..count).unwrap_or(&shard.departures)
    }

    fn has(&self, departure: &Departure) -> bool {
        let arrived_before = |height: Height| departure.arrived_at.is_some_and(|it| it < height);
        match (self.listed.get(&departure.target), self.shards.get(&departure.target)) {
            (Some(position), _) if position.is_end() => true,
            (Some(position), _) if departures_before(*position).is_none() => arrived_before(position.height),
            (_, Some(target)) if target.tip.is_ok() => {
                last_freeze(self.departures(target)).is_some_and(arrived_before)
            }
            // A subscription runs only if the shards on other nodes are empty, so this one has gained nothing since.
            (_, Some(target)) => target.had_slots() && self.departures(target) == target.departures,
            (_, None) => false,
        }
    }

    /// Fails if slots came from an unlisted shard by a move whose end this node's root group has yet to record.
    fn require_known(&self, tenures: &(impl Tenures + ?Sized)) -> Result<(), RpcError> {
        for position in self.listed.values() {
            let mut gains: BTreeMap<GroupId, usize> = BTreeMap::new();
            for (source, height) in tenures.gains(position.group) {
                let is_needed = height < position.height && !self.listed.contains_key(&source);
                *gains.entry(source).or_default() += usize::from(is_needed);
            }
            for (source, count) in gains {
                let departures = self.shards.get(&source).into_iter().flat_map(|it| &it.departures);
                if departures.filter(|it| it.target == position.group && self.has(it)).count() < count {
                    return Err(syncing(format!(
                        "this node has not seen the end of a move out of shard {source}"
                    )));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
