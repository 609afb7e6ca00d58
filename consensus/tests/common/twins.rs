//! Exhaustive Twins testing: one of four members runs as two instances with the same key, and so can equivocate. Each
//! phase partitions the five instances into two sides. Messages within a side are delivered, and the rest wait until a
//! later phase connects sender and recipient. Every sequence of partitions runs with each member as the twin.
//!
//! Schedules that differ only by swapping the two twins run once.
//!
//! Source: Bano et al., "Twins: BFT Systems Made Robust" (OPODIS 2021).

use super::stage::{Letter, Stage, Staged};

/// The committee size.
const SIZE: usize = 4;
/// The index of the twin's second instance.
const SECOND: usize = SIZE;

/// For each instance, whether it is on the second side of the partition. Instance 0 is always on the first.
type Sides = [bool; SIZE + 1];

/// Selects which network partitions to try. Each partition splits the five engine instances into two sides.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Partings {
    /// All sixteen partitions.
    All,
    /// The eight partitions that separate the twins, plus the fully connected network.
    OfTwins,
}

impl Partings {
    fn sides(self, twin: usize) -> Vec<Sides> {
        let all = (0..16_u8)
            .map(|bits| std::array::from_fn(|instance| instance > 0 && bits >> (instance - 1) & 1 == 1));
        let played = |sides: &Sides| {
            self == Partings::All || sides[twin] != sides[SECOND] || *sides == [false; SIZE + 1]
        };
        all.filter(played).collect()
    }
}

/// The set of schedules to enumerate.
#[derive(Clone, Copy, Debug)]
pub struct Schedules<'a> {
    /// For each phase, the number of delivery rounds to run before timing out the members that made no progress. If a
    /// phase has fewer rounds than a view needs, the partition changes in the middle of the view.
    pub waves: &'a [usize],
    /// The number of delivery rounds after the timeouts, under the same partition.
    pub after: usize,
    /// The partitions that each phase may use.
    pub partings: Partings,
}

/// Counts of the schedules that were run, and of their outcomes.
#[derive(Clone, Copy, Default, Debug)]
pub struct Played {
    /// Schedules run.
    pub schedules: usize,
    /// Schedules in which an honest member decided a block.
    pub decided: usize,
    /// Schedules that forked the chain.
    pub forked: usize,
}

/// Runs all of `schedules`. Every member runs the mutant `fault`, if given.
pub fn play_all<E: Staged + Clone>(schedules: Schedules<'_>, fault: Option<E::Fault>) -> Played {
    let mut played = Played::default();
    for twin in 0..SIZE {
        let stage = Stage::<E>::with_twin(SIZE, twin, fault);
        play(&stage, (twin, &schedules.partings.sides(twin)), schedules, true, &mut played);
    }
    played
}

/// Runs every continuation from `stage`. `is_symmetric` is true while no partition has separated the twins.
fn play<E: Staged + Clone>(
    stage: &Stage<E>,
    (twin, partings): (usize, &[Sides]),
    schedules: Schedules<'_>,
    is_symmetric: bool,
    played: &mut Played,
) {
    let next_phase = schedules.waves.split_first().filter(|_| !forked(stage, twin));
    let Some((waves, later)) = next_phase else {
        played.schedules += 1;
        played.forked += usize::from(forked(stage, twin));
        played.decided += usize::from(honest(twin).any(|instance| !stage.decided(instance).is_empty()));
        return;
    };
    for sides in partings {
        let mirrored = swapped(*sides, twin);
        if is_symmetric && *sides > mirrored {
            continue;
        }
        let mut next = stage.clone();
        phase(&mut next, *sides, (*waves, schedules.after));
        let schedules = Schedules { waves: later, ..schedules };
        play(&next, (twin, partings), schedules, is_symmetric && *sides == mirrored, played);
    }
}

/// The partition with the twins swapped, normalized so that instance 0 is on the first side.
fn swapped(sides: Sides, twin: usize) -> Sides {
    let mut sides = sides;
    sides.swap(twin, SECOND);
    let first = sides[0];
    sides.map(|side| side != first)
}

fn phase<E: Staged>(stage: &mut Stage<E>, sides: Sides, (before, after): (usize, usize)) {
    let reached = |stage: &Stage<E>, instance| (stage.status(instance).view, stage.status(instance).decided);
    let started: Vec<_> = (0..=SIZE).map(|instance| reached(stage, instance)).collect();
    (0..before).for_each(|_| wave(stage, sides));
    // Instances that made no progress time out.
    for (instance, started) in started.into_iter().enumerate() {
        if reached(stage, instance) == started {
            stage.fire_timers(instance);
        }
    }
    (0..after).for_each(|_| wave(stage, sides));
}

/// One delivery round: delivers the in-flight messages that the partition allows, but not the responses to them.
fn wave<E: Staged>(stage: &mut Stage<E>, sides: Sides) {
    let together = |letter: &Letter<E::Message>| sides[letter.from] == sides[letter.to];
    let (deliverable, kept) = std::mem::take(&mut stage.pool).into_iter().partition(together);
    stage.pool = kept;
    for Letter { from, to, message } in deliverable {
        stage.inject(from, to, message);
    }
}

fn honest(twin: usize) -> impl Iterator<Item = usize> {
    (0..SIZE).filter(move |instance| *instance != twin)
}

/// Whether two honest members have decided different blocks at one height.
fn forked<E: Staged>(stage: &Stage<E>, twin: usize) -> bool {
    let mut chain = std::collections::BTreeMap::new();
    let decided = honest(twin).flat_map(|instance| stage.decided(instance));
    decided.into_iter().any(|block| *chain.entry(block.header.height).or_insert(block.id()) != block.id())
}
