//! A tree gives the same results with and without threads.

use super::{empty, entry, key};
use crate::tree::{Job, Parallel, Workers};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Runs jobs last to first, and counts them.
#[derive(Debug, Default)]
struct Backwards(AtomicUsize);

impl Workers for Backwards {
    fn run(&self, jobs: Vec<Job<'_>>) {
        self.0.fetch_add(jobs.len(), Ordering::Relaxed);
        jobs.into_iter().rev().for_each(|job| job());
    }
}

#[test]
fn workers_change_no_root_and_get_only_large_updates() {
    let workers = Arc::new(Backwards::default());
    let (mut serial, mut parallel) = (empty(), empty());
    parallel.parallel = Parallel(Some(workers.clone()));
    for (round, count) in (0..).zip([255, 256, 20_000, 3, 700, 9_000]) {
        let keys: Vec<_> = (0..count).map(key).collect();
        let changes = || {
            keys.iter()
                .zip(0..)
                .map(|(key, at)| (key, (at % 5 != u32::from(round)).then(|| entry(round + 1))))
        };
        (serial, parallel) = (serial.update(changes()), parallel.update(changes()));
        assert_eq!((parallel.root(), parallel.resident), (serial.root(), serial.resident));
        assert_eq!(workers.0.swap(0, Ordering::Relaxed) > 0, count >= 256, "{count} keys");
    }
}
