//! Detection of CPU contention, by comparing the elapsed time of CPU-bound work with its CPU time.

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, Instant};

/// The CPU time accumulated for each measurement.
const SAMPLE_WINDOW: Duration = Duration::from_millis(5);

/// One thread's elapsed and CPU time since the last measurement.
#[derive(Debug, Default)]
pub(crate) struct CpuPressure {
    worked: Duration,
    processor: Duration,
}

impl CpuPressure {
    /// Runs CPU-bound `work`, and returns whether it completed a measurement that shows contention.
    pub(crate) fn watched(&mut self, work: impl FnOnce()) -> bool {
        let (began, processor) = (Instant::now(), cpu_time());
        work();
        self.watch(began.elapsed(), cpu_time().saturating_sub(processor))
    }

    fn watch(&mut self, worked: Duration, processor: Duration) -> bool {
        self.worked = self.worked.saturating_add(worked);
        self.processor = self.processor.saturating_add(processor);
        if self.processor < SAMPLE_WINDOW {
            return false;
        }
        let CpuPressure { worked, processor } = std::mem::take(self);
        // The thread was descheduled for at least two thirds of the time.
        worked >= processor.saturating_mul(3)
    }
}

/// Returns the calling thread's CPU time.
fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_pressure_is_reported_when_two_thirds_of_the_time_is_spent_waiting() {
        let mut shortage = CpuPressure::default();
        let mut watch = |worked: u64, processor: u64| {
            shortage.watch(Duration::from_millis(worked), Duration::from_millis(processor))
        };
        assert!(!watch(59, 4), "too little to say");
        assert!(watch(1, 16) && !watch(40, 4) && !watch(20, 17));
        assert!(watch(60, 20), "what was said counts no more");
    }
}
