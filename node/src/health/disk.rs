//! Fsync latency tracking for the consensus log, the latest disk space, and injected disk faults.

use super::space::Space;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The number of fsyncs sampled: small, so that recovery shows quickly.
const MAX_SYNCS: usize = 16;
/// The age after which a sample is ignored.
const RECENT: Duration = Duration::from_secs(60);

/// The fsync latency monitor and fault switches, shared by the disk writers.
#[derive(Debug, Default)]
pub(crate) struct DiskWatch {
    /// Injected fault: a delay added to each fsync.
    delay_ms: AtomicU64,
    /// Injected fault: the disk is full.
    full: AtomicBool,
    /// Injected fault: fsyncs fail.
    fails: AtomicBool,
    syncs: Mutex<Syncs>,
    space: Mutex<Space>,
}

#[derive(Debug, Default)]
struct Syncs {
    /// The end time and duration of each fsync, oldest first.
    ended: VecDeque<(Instant, Duration)>,
    under_way: Option<Instant>,
}

/// Statistics of the consensus log's recent fsyncs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct DiskFigures {
    /// The number of samples.
    pub(crate) syncs: usize,
    pub(crate) median: Duration,
    /// The maximum, which approximates p99 with so few samples.
    pub(crate) longest: Duration,
    pub(crate) last: Duration,
    /// The elapsed time of the fsync in progress, if any.
    pub(crate) under_way: Option<Duration>,
}

impl DiskWatch {
    /// Runs an fsync of the consensus log and records its latency.
    pub(crate) fn sync<T>(&self, sync: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        self.lock().under_way = Some(start);
        self.inject_delay();
        let done = sync();
        metrics::histogram!("witan_fsync_duration_seconds").record(start.elapsed());
        let mut syncs = self.lock();
        syncs.under_way = None;
        syncs.ended.push_back((Instant::now(), start.elapsed()));
        if syncs.ended.len() > MAX_SYNCS {
            syncs.ended.pop_front();
        }
        done
    }

    /// Sleeps for the injected fsync delay, if any.
    pub(crate) fn inject_delay(&self) {
        let delay = Duration::from_millis(self.delay_ms.load(Ordering::Relaxed));
        if !delay.is_zero() {
            thread::sleep(delay);
        }
    }

    /// Sets the injected fsync delay.
    pub(crate) fn set_delay_ms(&self, delay_ms: u64) {
        self.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    /// Sets the injected disk-full and fsync-failure faults.
    pub(crate) fn inject_failure(&self, full: bool, fails: bool) {
        self.full.store(full, Ordering::Relaxed);
        self.fails.store(fails, Ordering::Relaxed);
    }

    /// Whether the disk-full fault is active.
    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    /// Whether the fsync-failure fault is active.
    pub(crate) fn fails(&self) -> bool {
        self.fails.load(Ordering::Relaxed)
    }

    pub(crate) fn figures(&self, now: Instant) -> DiskFigures {
        let syncs = self.lock();
        let lately = |at: &Instant| now.saturating_duration_since(*at) < RECENT;
        let took: Vec<Duration> =
            syncs.ended.iter().filter(|(at, _)| lately(at)).map(|(_, took)| *took).collect();
        let mut sorted = took.clone();
        sorted.sort_unstable();
        DiskFigures {
            syncs: took.len(),
            median: sorted.get(took.len() / 2).copied().unwrap_or_default(),
            longest: sorted.last().copied().unwrap_or_default(),
            last: took.last().copied().unwrap_or_default(),
            under_way: syncs.under_way.map(|since| now.saturating_duration_since(since)),
        }
    }

    pub(crate) fn space(&self) -> MutexGuard<'_, Space> {
        self.space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, Syncs> {
        self.syncs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statistics_cover_recent_and_in_progress_syncs() {
        let (watch, start) = (DiskWatch::default(), Instant::now());
        assert_eq!(watch.figures(start), DiskFigures::default());
        let inside = watch.sync(|| watch.figures(start + Duration::from_secs(3)));
        assert!(inside.under_way.is_some_and(|since| since > Duration::from_secs(2)), "{inside:?}");
        for took in 1..=20 {
            watch.lock().ended.push_back((start, Duration::from_millis(took)));
            if watch.lock().ended.len() > MAX_SYNCS {
                watch.lock().ended.pop_front();
            }
        }
        let figures = watch.figures(start);
        let (median, last) = (Duration::from_millis(13), Duration::from_millis(20));
        assert_eq!(figures, DiskFigures { syncs: 16, median, longest: last, last, under_way: None });
        assert_eq!(watch.figures(start + RECENT).syncs, 0, "long ago");
    }
}
