//! Per-group progress tracking: time since the last block, stall duration and catch-up rate.

use std::collections::VecDeque;
use std::time::{Duration, Instant};
use witan_types::Height;

/// The sampling interval of the sealed height. The catch-up rate is measured over [`SAMPLES`] samples.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
const SAMPLES: usize = 10;

/// A group's progress, updated periodically by the event loop.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    height: Height,
    /// The time of the last height change.
    moved: Instant,
    /// The start of the current period with both pending work and a quorum, if any.
    waiting: Option<Instant>,
    samples: VecDeque<(Instant, Height)>,
}

impl Progress {
    pub(crate) fn new(height: Height, now: Instant) -> Progress {
        Progress { height, moved: now, waiting: None, samples: VecDeque::new() }
    }

    /// Records the group's state. `could_move` means that it has pending work and a quorum.
    pub(crate) fn note(&mut self, height: Height, sealed: Height, could_move: bool, now: Instant) {
        if height != self.height {
            (self.height, self.moved) = (height, now);
        }
        self.waiting = could_move.then(|| self.waiting.unwrap_or(now));
        let due = self.samples.back().is_none_or(|(at, _)| now.duration_since(*at) >= SAMPLE_INTERVAL);
        if due {
            self.samples.push_back((now, sealed));
            if self.samples.len() > SAMPLES {
                self.samples.pop_front();
            }
        }
    }

    /// Returns the time without a block despite pending work and a quorum.
    pub(crate) fn stalled(&self, now: Instant) -> Duration {
        let since = self.waiting.map(|waiting| waiting.max(self.moved));
        since.map_or(Duration::ZERO, |since| now.saturating_duration_since(since))
    }

    /// Returns the time since the last block.
    pub(crate) fn still(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.moved)
    }

    /// Returns the recent rate of sealed blocks per second; `None` with fewer than two samples.
    pub(crate) fn seal_rate(&self) -> Option<u64> {
        let ((first, from), (last, to)) = (self.samples.front()?, self.samples.back()?);
        let seconds = last.duration_since(*first).as_secs();
        to.checked_sub(*from)?.checked_div(seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_measured_from_when_progress_became_possible_or_the_last_block() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut progress = Progress::new(7, start);
        progress.note(7, 7, false, at(50));
        assert_eq!((progress.stalled(at(60)), progress.still(at(60)).as_secs()), (Duration::ZERO, 60));
        progress.note(7, 7, true, at(60));
        progress.note(7, 7, true, at(63));
        assert_eq!(progress.stalled(at(64)), Duration::from_secs(4), "not since the last block");
        progress.note(8, 7, true, at(65));
        assert_eq!(progress.stalled(at(66)), Duration::from_secs(1));
        progress.note(8, 7, false, at(67));
        assert_eq!(progress.stalled(at(70)), Duration::ZERO);
    }

    #[test]
    fn speed_covers_only_the_last_seconds() {
        let start = Instant::now();
        let mut progress = Progress::new(0, start);
        assert_eq!(progress.seal_rate(), None);
        progress.note(0, 0, false, start);
        assert_eq!(progress.seal_rate(), None, "one look is no speed");
        for second in 1..=60 {
            progress.note(
                0,
                if second < 30 { second } else { 30 + 5 * (second - 30) },
                false,
                start + Duration::from_secs(second),
            );
        }
        assert_eq!(progress.seal_rate(), Some(5));
    }
}
