//! Whether the processor is short. It shows in work that needs nothing else: where others have the processor, that takes longer than its
//! processor time.

use rustix::time::{ClockId, clock_gettime};
use std::time::{Duration, Instant};

/// Over how much processor time it is seen.
const WATCHED_FOR: Duration = Duration::from_millis(5);

/// What the work of one thread took since it was last said.
#[derive(Debug, Default)]
pub(crate) struct Shortage {
    worked: Duration,
    processor: Duration,
}

impl Shortage {
    /// Does such work, and says whether it showed now.
    pub(crate) fn watched(&mut self, work: impl FnOnce()) -> bool {
        let (began, processor) = (Instant::now(), processor_time());
        work();
        self.watch(began.elapsed(), processor_time().saturating_sub(processor))
    }

    fn watch(&mut self, worked: Duration, processor: Duration) -> bool {
        self.worked = self.worked.saturating_add(worked);
        self.processor = self.processor.saturating_add(processor);
        if self.processor < WATCHED_FOR {
            return false;
        }
        let Shortage { worked, processor } = std::mem::take(self);
        // Two thirds of the time or more were others'.
        worked >= processor.saturating_mul(3)
    }
}

/// What this thread has used of the processor.
fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_processor_is_short_if_two_thirds_of_the_time_were_others() {
        let mut shortage = Shortage::default();
        let mut watch = |worked: u64, processor: u64| {
            shortage.watch(Duration::from_millis(worked), Duration::from_millis(processor))
        };
        assert!(!watch(59, 4), "too little to say");
        assert!(watch(1, 16) && !watch(40, 4) && !watch(20, 17));
        assert!(watch(60, 20), "what was said counts no more");
    }
}
