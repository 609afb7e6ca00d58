//! Networks whose shape follows from the seed: validators, hosts, engines, features, parameters and shard numbers.

use super::Scenario;
use super::delays::Delays;
use super::plan::Plan;
use crate::random::Random;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use witan_types::genesis::{MAX_GROUP_IDS, Parameters};
use witan_types::{EngineKind, GroupId};

/// Seed mask that gives the shape its own random stream.
const SHAPES: u64 = 0x0073_6861_7065;
/// The number of shards that operators may add once clients have started.
const ADDED_SHARDS: u32 = 4;
/// The block time and (`USUAL_TIMEOUT_MS`) the view timeout for which the simulator's intervals and delays are made.
const USUAL_BLOCK_MS: u64 = 60;
const USUAL_TIMEOUT_MS: u64 = 300;
/// Heartbeats do not slow down with the timeouts, so a run's cost grows with them. Only one seed in `SLOW_SEEDS` has a
/// longer first view timeout than this, and its network starts with one shard and at most two validators.
const SLOW_TIMEOUT_MS: u64 = 10_000;
const SLOW_SEEDS: u64 = 97;
/// The longest block time at which the longest prepare timeout covers four blocks.
const MAX_BLOCK_MS: u64 = HOUR_MS / 4 - OVERHEAD_MS;
/// The time that a block's messages and syncs take.
const OVERHEAD_MS: u64 = 50;
/// The longest prepare timeout in the genesis of a run that moves slots, at the usual pace.
const MOVE_WAIT_MS: u64 = 2_000;
const HOUR_MS: u64 = 3_600_000;
/// The largest value of the parameters that have no limit.
const MONTH_MS: u64 = 30 * 24 * HOUR_MS;

/// The drawn properties of a network that a [`Scenario`] has no field for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shape {
    seed: u64,
    pub(crate) parameters: Parameters,
    /// The factor by which clients, operators and faults slow down to match the parameters.
    pub(crate) pace: u64,
    /// The numbers below this one are used up before clients start, by shards that are added and drained.
    pub(crate) first_free: GroupId,
    /// The number of shards that retire under load before the first disaster.
    pub(crate) drains: usize,
}

/// Draws a number so that each order of magnitude is as likely, and both ends are common.
fn spread(random: &mut Random, range: RangeInclusive<u64>) -> u64 {
    let (low, high) = (*range.start(), *range.end().max(range.start()));
    match random.below(10) {
        0 => low,
        1 => high,
        _ => {
            let floor = low << random.below(u64::from((high / low).ilog2()) + 1);
            random.within(floor..=high.min(2 * floor))
        }
    }
}

impl Shape {
    fn draw(seed: u64, random: &mut Random, shards: u32) -> Shape {
        let last = u64::try_from(MAX_GROUP_IDS).unwrap_or(0) - u64::from(ADDED_SHARDS);
        let (usual, first) = (10..=USUAL_TIMEOUT_MS, u64::from(shards) + 1);
        let is_slow = seed.is_multiple_of(SLOW_SEEDS);
        // Many numbers and slow blocks both make a run expensive, so no seed has both.
        let (timeouts, first_free) = match random.below(100) {
            _ if is_slow => (SLOW_TIMEOUT_MS..=HOUR_MS, first),
            0 => (usual, last),
            1 => (usual, random.within(first..=last)),
            2..6 => (usual, random.within(60..=70)),
            6..15 => (2_000..=SLOW_TIMEOUT_MS, first),
            15..45 => (USUAL_TIMEOUT_MS..=2_000, first),
            _ => (usual, first + random.below(3)),
        };
        let base_timeout_ms = spread(random, timeouts);
        let block_time_ms =
            if random.chance(30) { 0 } else { spread(random, 1..=MAX_BLOCK_MS.min(base_timeout_ms / 2)) };
        let block_ms = block_time_ms + OVERHEAD_MS;
        let max_tx_lifetime_ms = spread(random, (16 * block_ms).max(1_000)..=MONTH_MS);
        let lasting = Parameters {
            block_time_ms,
            base_timeout_ms,
            max_timeout_ms: spread(random, base_timeout_ms.max(block_ms)..=HOUR_MS),
            max_tx_lifetime_ms,
            max_drift_ms: spread(random, 1..=max_tx_lifetime_ms / 2),
            ..Parameters::default()
        };
        let mut shape = Shape {
            seed,
            parameters: lasting,
            pace: (base_timeout_ms / USUAL_TIMEOUT_MS).max(block_time_ms / USUAL_BLOCK_MS).max(1),
            first_free: GroupId(u32::try_from(first_free).unwrap_or(0)),
            drains: random.index(4),
        };
        shape.parameters = Parameters { block_time_ms, ..shape.parameters_of(1, false) };
        if is_slow || !shape.moves_slots() {
            shape.drains = 0;
        }
        shape
    }

    /// Draws the parameters of a configuration version. With `must_rest`, all groups are at times idle together.
    pub(crate) fn parameters_of(&self, version: u64, must_rest: bool) -> Parameters {
        let random = &mut Random::of(self.seed ^ SHAPES ^ (version << 40));
        let slowest_ms = self.parameters.block_time_ms;
        let longest_ms = if version == 1 && random.chance(80) { MOVE_WAIT_MS * self.pace } else { HOUR_MS };
        let prepare_timeout_ms = spread(random, 4 * (slowest_ms + OVERHEAD_MS)..=longest_ms.min(HOUR_MS));
        Parameters {
            block_time_ms: if random.chance(70) { slowest_ms } else { random.within(0..=slowest_ms) },
            idle_interval_ms: spread(random, self.pace * if must_rest { 1_000 } else { 100 }..=MONTH_MS),
            max_block_bytes: spread(random, 256 * 1024..=1024 * 1024),
            prepare_timeout_ms,
            read_timeout_ms: spread(random, 10..=prepare_timeout_ms),
            ..self.parameters.clone()
        }
    }

    /// Whether operators move slots. A move waits for the prepare timeout of genesis, which may outlast the run.
    pub(crate) fn moves_slots(&self) -> bool {
        self.parameters.prepare_timeout_ms <= MOVE_WAIT_MS * self.pace
    }

    /// The highest shard number of the run.
    pub(crate) fn last_group(&self) -> GroupId {
        GroupId(self.first_free.0 + ADDED_SHARDS - 1)
    }

    /// Scales a client's usual transaction lifetime, and keeps it within the network's limit.
    pub(crate) fn lifetime_ms(&self, usual_ms: u64) -> u64 {
        (usual_ms * self.pace).min(self.parameters.max_tx_lifetime_ms / 2)
    }

    /// Short timeouts need a fast network.
    pub(crate) fn delays(&self) -> Delays {
        let share = self.parameters.base_timeout_ms.min(USUAL_TIMEOUT_MS);
        let scale = |range: RangeInclusive<u64>| {
            (range.start() * share).div_ceil(USUAL_TIMEOUT_MS)
                ..=(range.end() * share).div_ceil(USUAL_TIMEOUT_MS)
        };
        let Delays { latency, sync, write, notification } = Delays::WIDE;
        Delays {
            latency: scale(latency),
            sync: scale(sync),
            write: scale(write),
            notification: scale(notification),
        }
    }
}

/// Draws the members of each shard. Most networks give each validator to one shard.
fn draw_members(random: &mut Random, nodes: u16, shards: u32) -> BTreeMap<GroupId, Vec<u16>> {
    let homes: Vec<u64> = (0..nodes).map(|_| random.within(1..=shards.into())).collect();
    let is_disjoint = random.chance(70);
    let members = |group: u32| {
        let nodes = (0..nodes).zip(&homes);
        let is_member = |(_, home): &(u16, &u64)| match is_disjoint {
            true => **home == u64::from(group),
            false => random.chance(60),
        };
        let members: Vec<u16> = nodes.filter(is_member).map(|(node, _)| node).collect();
        let fallback = u16::try_from(random.index(homes.len())).unwrap_or(0);
        (GroupId(group), if members.is_empty() { vec![fallback] } else { members })
    };
    (1..=shards).map(members).collect()
}

impl Scenario {
    /// Creates a run with recoveries on a network whose whole shape follows from the seed. Operators add, empty, refill
    /// and drain shards in any order, and clients mirror the state by a scan and a subscription.
    pub fn of_any_shape(seed: u64) -> Scenario {
        let random = &mut Random::of(seed ^ SHAPES);
        let nodes: u16 = random.pick(&[1, 2, 3, 4, 4, 4, 5, 5, 7, 7]).unwrap_or(4);
        let shards = random.pick(&[1, 2, 2, 3, 3, 4]).unwrap_or(2);
        let (nodes, shards) =
            if seed.is_multiple_of(SLOW_SEEDS) { (1 + nodes % 2, 1) } else { (nodes, shards) };
        let members = draw_members(random, nodes, shards);
        let mut engine = |group: u32| {
            let engine = random.pick(&EngineKind::ALL)?;
            Some((GroupId(group), if group == 0 { engine.for_root() } else { engine }))
        };
        let engines = (0..=shards).filter_map(&mut engine).collect();
        let plan = if random.chance(15) { Plan::Pruning(None) } else { Plan::Drawn };
        let scenario = Scenario { shards, members, engines, plan, ..Scenario::of(seed, nodes.into()) };
        let mut scenario = scenario.with_recoveries();
        if shards > 1 && random.chance(25) {
            scenario = scenario.with_three_phase();
        }
        if random.chance(35) {
            scenario = scenario.with_signers();
        }
        let shape = Box::new(Shape::draw(seed, random, shards));
        scenario.layered(|plan| Plan::Shaped(shape, plan))
    }

    pub(crate) fn shape(&self) -> Option<&Shape> {
        self.plan
            .layers()
            .find_map(|plan| if let Plan::Shaped(shape, _) = plan { Some(&**shape) } else { None })
    }

    /// See [`Shape::pace`].
    pub(crate) fn pace(&self) -> u64 {
        self.shape().map_or(1, |shape| shape.pace)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drawn_shapes_are_valid_and_reach_the_limits() {
        let seeds = (1..=1_000).chain((1..=100).map(|it| it * SLOW_SEEDS));
        let scenarios: Vec<Scenario> = seeds.map(Scenario::of_any_shape).collect();
        let shapes: Vec<&Shape> = scenarios.iter().filter_map(Scenario::shape).collect();
        assert!(scenarios.iter().all(|it| it.check().is_ok()));
        for shape in &shapes {
            for parameters in [shape.parameters.clone(), shape.parameters_of(2, false)] {
                assert_eq!(parameters.check_change(&shape.parameters), Ok(()), "{shape:?}");
            }
        }
        let range = |of: fn(&Shape) -> u64| {
            let values = || shapes.iter().map(|it| of(it));
            values().min().unwrap()..=values().max().unwrap()
        };
        assert_eq!(range(|it| it.last_group().0.into()), 5..=255);
        assert_eq!(range(|it| it.parameters.base_timeout_ms), 10..=HOUR_MS);
        assert_eq!(range(|it| it.parameters.max_tx_lifetime_ms), 1_000..=MONTH_MS);
        assert_eq!(range(|it| it.parameters.idle_interval_ms), 100..=MONTH_MS);
    }
}
