use super::*;
use proptest::prelude::*;

static EQUAL: [u64; SLOTS as usize] = [1; SLOTS as usize];

fn even_map(shards: u32) -> SlotMap {
    SlotMap::of((0..u32::from(SLOTS)).map(|slot| (GroupId(1 + slot * shards / u32::from(SLOTS)), 0)))
}

fn groups(count: u32) -> Vec<GroupId> {
    (1..=count).map(GroupId).collect()
}

fn apply(map: SlotMap, plan: &Rebalance) -> SlotMap {
    let mut owners: Vec<(GroupId, u32)> = map.iter().collect();
    for range in &plan.ranges {
        (range.first..=range.last).for_each(|slot| owners[usize::from(slot)].0 = range.to);
    }
    SlotMap::of(owners.into_iter())
}

fn moved(plan: &Rebalance) -> usize {
    plan.ranges.iter().map(|range| usize::from(range.last - range.first) + 1).sum()
}

fn spread(map: &SlotMap, targets: &[GroupId]) -> usize {
    let counts: Vec<usize> = targets.iter().map(|group| map.slots_of(*group).iter().count()).collect();
    counts.iter().max().unwrap() - counts.iter().min().unwrap()
}

#[test]
fn each_added_shard_takes_its_share_and_nothing_else_moves() {
    let mut map = even_map(1);
    for count in 2..=64 {
        let plan = rebalance(&map, &EQUAL, &groups(count), 0);
        assert!(plan.ranges.iter().all(|range| range.to == GroupId(count)), "{count}");
        assert!(moved(&plan).abs_diff(usize::from(SLOTS) / count as usize) <= 1, "{count}");
        map = apply(map, &plan);
        assert!(spread(&map, &groups(count)) <= 1);
        assert_eq!(rebalance(&map, &EQUAL, &groups(count), 0).ranges, []);
    }
}

#[test]
fn draining_moves_only_the_drained_slots_even_if_they_are_empty() {
    for weights in [EQUAL, [0; SLOTS as usize]] {
        let (before, targets) = (even_map(4), [GroupId(1), GroupId(3), GroupId(4)]);
        let plan = rebalance(&before, &weights, &targets, 0);
        let after = apply(before, &plan);
        assert_eq!((moved(&plan), after.slots_of(GroupId(2)).iter().count()), (1024, 0));
        assert!(spread(&after, &targets) <= 1);
    }
}

#[test]
fn a_hot_slot_is_named_and_not_passed_around() {
    let mut weights = EQUAL;
    weights[7] = 100_000;
    let plan = rebalance(&even_map(4), &weights, &groups(4), 20);
    assert_eq!((&plan.hot_slots, plan.weights[&GroupId(1)]), (&vec![7], (101_023, 100_000)));
    assert_eq!(rebalance(&apply(even_map(4), &plan), &weights, &groups(4), 20).ranges, []);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_skewed_load_is_balanced_and_noise_then_moves_nothing(
        shards in 2..12_u32,
        base in prop::collection::vec(100..1000_u64, SLOTS as usize),
        noise in prop::collection::vec(90..=110_u64, SLOTS as usize),
        hot in 100..600_usize,
    ) {
        let weights: Vec<u64> = base.iter().enumerate().map(|(slot, it)| it * if slot < hot { 20 } else { 1 }).collect();
        let plan = rebalance(&even_map(shards), &weights, &groups(shards), 20);
        let map = apply(even_map(shards), &plan);
        let mean = weights.iter().sum::<u64>() / u64::from(shards);
        for group in groups(shards) {
            let weight: u64 = map.slots_of(group).iter().map(|slot| weights[usize::from(slot)]).sum();
            prop_assert_eq!(plan.weights[&group].1, u128::from(weight));
            prop_assert!(weight <= mean + mean / 20);
        }
        prop_assert!(moved(&plan) <= hot + 2 * shards as usize, "it prefers heavy slots");
        let noisy: Vec<u64> = weights.iter().zip(&noise).map(|(weight, percent)| weight * percent / 100).collect();
        prop_assert_eq!(rebalance(&map, &noisy, &groups(shards), 20).ranges, []);
    }
}
