//! The open-loop driver, shared by `witan testnet load` and `witan bench`.
//!
//! Each submission is sent at its scheduled time, regardless of earlier responses, and its latency is measured from
//! that time. A stall therefore shows in the latency of every transaction that it delays (no coordinated omission).

use crate::load::Schedule;
use std::time::{Duration, Instant};
use tokio::time::timeout_at;

/// A load that sends submissions and tracks their results.
pub(crate) trait Submitter {
    /// Returns the sequence number of the first unsent transaction, or `None` if all are sent.
    fn next_unsent(&self) -> Option<u64>;
    /// Starts the next submission, without waiting for a response. Its latency counts from `due`.
    async fn send_next(&mut self, due: Instant);
    /// Waits for one result and records it. Must be safe to cancel.
    async fn receive(&mut self);
}

/// A running schedule.
pub(crate) struct OpenLoop {
    pub(crate) start: Instant,
    pub(crate) schedule: Schedule,
    /// The longest delay between a submission's scheduled and actual time.
    pub(crate) late: Duration,
}

impl OpenLoop {
    pub(crate) fn new(start: Instant, schedule: Schedule) -> OpenLoop {
        OpenLoop { start, schedule, late: Duration::ZERO }
    }

    /// Sends every submission that is scheduled before `end`, and receives results until then.
    pub(crate) async fn run_until(&mut self, load: &mut impl Submitter, end: Instant) {
        loop {
            let due = load.next_unsent().map_or(end, |next| end.min(self.start + self.schedule.due(next)));
            let now = Instant::now();
            if now < due {
                timeout_at(due.into(), load.receive()).await.ok();
            } else if due < end {
                self.late = self.late.max(now - due);
                load.send_next(due).await;
            } else {
                return;
            }
        }
    }
}
