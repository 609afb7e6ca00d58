//! Chooses the slots to move so that shards carry equal weight. It runs outside consensus, on any measure of weight.
//!
//! Slots only leave shards above the mean for shards below it, so adding one shard to n moves about 1/(n+1) of the
//! weight, as consistent hashing would.

use crate::model::slots::{SLOTS, SlotMap};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use witan_types::{GroupId, SlotAssignment};

/// A plan and its expected result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Rebalance {
    /// The slots to move, in ascending order. Empty if the shards are balanced, or no move would help.
    pub ranges: Vec<SlotAssignment>,
    /// Each shard's weight before and after.
    pub weights: BTreeMap<GroupId, (u128, u128)>,
    /// The slots that alone exceed a shard's share. No move can split them.
    pub hot_slots: Vec<u16>,
}

/// A shard's slots, ordered by weight.
#[derive(Default)]
struct Load {
    slots: BTreeSet<(u128, u16)>,
    weight: u128,
}

struct Shards(BTreeMap<GroupId, Load>);

impl Shards {
    fn weight(&self, group: GroupId) -> u128 {
        self.0.get(&group).map_or(0, |load| load.weight)
    }

    fn add(&mut self, group: GroupId, slot: (u128, u16)) {
        let load = self.0.entry(group).or_default();
        load.slots.insert(slot);
        load.weight += slot.0;
    }

    /// The heaviest slot of a shard with a weight from 1 to `most`.
    fn heaviest(&self, group: GroupId, most: u128) -> Option<(u128, u16)> {
        self.0
            .get(&group)?
            .slots
            .range(..=(most, SLOTS))
            .next_back()
            .copied()
            .filter(|(weight, _)| *weight > 0)
    }

    /// The lightest slot of a shard that has any weight.
    fn lightest(&self, group: GroupId) -> Option<(u128, u16)> {
        self.0.get(&group)?.slots.range((1, 0)..).next().copied()
    }

    fn shift(&mut self, slot: (u128, u16), from: GroupId, to: GroupId) {
        if let Some(load) = self.0.get_mut(&from) {
            load.slots.remove(&slot);
            load.weight -= slot.0;
        }
        self.add(to, slot);
    }

    /// Moves slots from one shard to a lighter one: the fewest that bring either to the mean, or else one that narrows the
    /// gap. `mean` is rounded down and up. Returns whether it moved any.
    fn level(&mut self, from: GroupId, to: GroupId, mean: &RangeInclusive<u128>) -> bool {
        let mut has_moved = false;
        let excess = |it: &Shards| it.weight(from).saturating_sub(*mean.end());
        let deficit = |it: &Shards| mean.start().saturating_sub(it.weight(to));
        while let Some(slot) = self.heaviest(from, excess(self).min(deficit(self))) {
            self.shift(slot, from, to);
            has_moved = true;
        }
        let gap = self.weight(from).saturating_sub(self.weight(to));
        let narrowing = self.lightest(from).filter(|(weight, _)| !has_moved && *weight < gap);
        narrowing.map(|slot| self.shift(slot, from, to)).is_some() || has_moved
    }

    /// Gives all slots of a shard to the targets, each filled to the mean before the next so that ranges stay whole.
    fn empty(&mut self, group: GroupId, targets: &[GroupId], mean: u128) {
        let mut current = None;
        for slot in self.0.remove(&group).unwrap_or_default().slots.into_iter().rev() {
            let has_room = |to: &GroupId| slot.0 > 0 && self.weight(*to) + slot.0 <= mean;
            let count = |to: &GroupId| self.0.get(to).map_or(0, |load| load.slots.len());
            // Slots without weight go where there are the fewest.
            let rank = |to: &GroupId| (if slot.0 > 0 { self.weight(*to) } else { 0 }, count(to));
            current = current.filter(has_room).or_else(|| targets.iter().copied().min_by_key(rank));
            self.add(current.unwrap_or(group), slot);
        }
    }
}

/// Plans moves that spread the slots' `weights` over `targets`, and empty every other shard.
///
/// Balancing starts only if a target exceeds the mean by more than `tolerance_percent`, and then continues to a quarter of
/// that. This hysteresis keeps a noisy measure from moving slots back and forth.
pub fn rebalance(map: &SlotMap, weights: &[u64], targets: &[GroupId], tolerance_percent: u32) -> Rebalance {
    let weight = |slot: u16| u128::from(weights.get(usize::from(slot)).copied().unwrap_or(0));
    let mut shards = Shards(targets.iter().map(|group| (*group, Load::default())).collect());
    (0..SLOTS).for_each(|slot| shards.add(map.owner_of_slot(slot), (weight(slot), slot)));
    let before: BTreeMap<GroupId, u128> =
        shards.0.iter().map(|(group, load)| (*group, load.weight)).collect();
    let (total, count) = (before.values().sum::<u128>(), targets.len().max(1) as u128);
    let (mean, rounded) = (total / count, total / count..=total.div_ceil(count));
    let above_mean = |quarters: u128| mean + mean * u128::from(tolerance_percent) * quarters / 400;
    before
        .keys()
        .filter(|group| !targets.contains(group))
        .for_each(|group| shards.empty(*group, targets, mean));
    let mut is_unbalanced = targets.iter().any(|group| shards.weight(*group) > above_mean(4));
    // Every move lowers the sum of the squared weights, so this ends.
    while is_unbalanced {
        let mut order = targets.to_vec();
        order.sort_by_key(|group| Reverse(shards.weight(*group)));
        let lightest = order.pop();
        order.retain(|group| shards.weight(*group) > above_mean(1));
        is_unbalanced = lightest.is_some_and(|to| order.iter().any(|from| shards.level(*from, to, &rounded)));
    }
    Rebalance {
        ranges: assignments(map, &shards),
        weights: before.iter().map(|(group, weight)| (*group, (*weight, shards.weight(*group)))).collect(),
        hot_slots: (0..SLOTS).filter(|slot| weight(*slot) > above_mean(4)).collect(),
    }
}

fn assignments(map: &SlotMap, shards: &Shards) -> Vec<SlotAssignment> {
    let owners =
        shards.0.iter().flat_map(|(group, load)| load.slots.iter().map(move |(_, slot)| (*slot, *group)));
    ranges_of(owners.filter(|(slot, to)| map.owner_of_slot(*slot) != *to).collect())
}

/// Reduces a plan to its `limit` heaviest slots.
pub fn heaviest(ranges: &[SlotAssignment], weights: &[u64], limit: usize) -> Vec<SlotAssignment> {
    let slots = ranges.iter().flat_map(|range| (range.first..=range.last).map(|slot| (slot, range.to)));
    let mut slots: Vec<(u16, GroupId)> = slots.collect();
    slots.sort_by_key(|(slot, _)| Reverse(weights.get(usize::from(*slot))));
    ranges_of(slots.into_iter().take(limit).collect())
}

fn ranges_of(moved: BTreeMap<u16, GroupId>) -> Vec<SlotAssignment> {
    let mut ranges: Vec<SlotAssignment> = Vec::new();
    for (slot, to) in moved {
        match ranges.last_mut().filter(|range| range.to == to && range.last + 1 == slot) {
            Some(range) => range.last = slot,
            None => ranges.push(SlotAssignment { first: slot, last: slot, to }),
        }
    }
    ranges
}

#[cfg(test)]
mod tests;
