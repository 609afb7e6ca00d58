//! The keys and operations of each [`Mix`].

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

const FEW_KEYS: usize = 8;
/// The keys, skew and share of reads of YCSB's workload B.
const SKEWED_KEYS: usize = 1_000;
const ZIPF_EXPONENT: f64 = 0.99;
const MOSTLY_READS: f64 = 0.95;
const READS_AMONG_REWRITES: f64 = 0.25;

/// A load of strict reads and writes. Its keys are spread evenly over the shards.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Mix {
    /// Strict reads of one key.
    OneKey,
    /// Strict reads of eight keys at once.
    EightKeys,
    /// 95% strict reads and 5% puts, each of one of 1,000 keys with a Zipf distribution.
    ReadMostly,
    /// 75% transactions that read and overwrite one to three of eight keys, and 25% strict reads of as many.
    Rewrites,
}

/// An operation on the keys with these indices.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    Read(Vec<usize>),
    Put(usize),
    Rewrite(Vec<usize>),
}

pub(super) struct Shape {
    mix: Mix,
    /// For each key, the sum of the Zipf weights up to its own.
    cumulative: Vec<f64>,
}

impl Shape {
    pub(super) fn new(mix: Mix) -> Shape {
        let keys = match mix {
            Mix::OneKey => 1,
            Mix::EightKeys | Mix::Rewrites => FEW_KEYS,
            Mix::ReadMostly => SKEWED_KEYS,
        };
        let cumulative = (1_u32..).take(keys).scan(0.0, |sum, rank| {
            *sum += f64::from(rank).powf(-ZIPF_EXPONENT);
            Some(*sum)
        });
        Shape { mix, cumulative: cumulative.collect() }
    }

    pub(super) fn keys(&self) -> usize {
        self.cumulative.len()
    }

    pub(super) fn draw(&self, random: &mut StdRng) -> Operation {
        match self.mix {
            Mix::OneKey | Mix::EightKeys => Operation::Read((0..self.keys()).collect()),
            Mix::ReadMostly if random.random_bool(MOSTLY_READS) => Operation::Read(vec![self.skewed(random)]),
            Mix::ReadMostly => Operation::Put(self.skewed(random)),
            Mix::Rewrites if random.random_bool(READS_AMONG_REWRITES) => {
                Operation::Read(self.several(random))
            }
            Mix::Rewrites => Operation::Rewrite(self.several(random)),
        }
    }

    fn skewed(&self, random: &mut StdRng) -> usize {
        let point = random.random::<f64>() * self.cumulative.last().copied().unwrap_or(0.0);
        self.cumulative.partition_point(|sum| *sum < point)
    }

    /// Picks one, two or three different keys, in the ratio 2:2:1.
    fn several(&self, random: &mut StdRng) -> Vec<usize> {
        let mut keys: Vec<usize> = (0..self.keys()).collect();
        keys.shuffle(random);
        keys.truncate(1 + random.random_range(0..5_usize) / 2);
        keys
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;
    use std::collections::BTreeSet;

    /// The operations that match, of a thousand.
    fn per_mille(mix: Mix, matches: impl Fn(&Operation) -> bool) -> usize {
        let (shape, mut random) = (Shape::new(mix), StdRng::seed_from_u64(1));
        (0..50_000).filter(|_| matches(&shape.draw(&mut random))).count() / 50
    }

    fn keys(operation: &Operation) -> &[usize] {
        match operation {
            Operation::Read(keys) | Operation::Rewrite(keys) => keys,
            Operation::Put(key) => std::slice::from_ref(key),
        }
    }

    #[test]
    fn a_read_only_mix_reads_all_of_its_keys() {
        assert_eq!(per_mille(Mix::OneKey, |it| *it == Operation::Read(vec![0])), 1000);
        assert_eq!(per_mille(Mix::EightKeys, |it| *it == Operation::Read((0..8).collect())), 1000);
    }

    #[test]
    fn read_mostly_follows_zipfs_law() {
        assert!(per_mille(Mix::ReadMostly, |it| matches!(it, Operation::Put(_))).abs_diff(50) < 10);
        // The weights sum to 7.73.
        for (ranks, expected) in [(0..1, 129), (1..2, 65), (100..1000, 315), (0..1000, 1000)] {
            let found = per_mille(Mix::ReadMostly, |it| ranks.contains(&keys(it)[0]));
            assert!(found.abs_diff(expected) < 10, "{ranks:?}: {found}");
        }
    }

    #[test]
    fn rewrites_take_up_to_three_different_keys() {
        assert!(per_mille(Mix::Rewrites, |it| matches!(it, Operation::Rewrite(_))).abs_diff(750) < 10);
        for (count, expected) in [(1, 400), (2, 400), (3, 200)] {
            let found = per_mille(Mix::Rewrites, |it| BTreeSet::from_iter(keys(it)).len() == count);
            assert!(found.abs_diff(expected) < 10, "{count}: {found}");
        }
    }
}
