//! Virtual time and the events that wait for it.

use super::SimEvent;
use crate::scenario::GENESIS_MS;
use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct EventQueue {
    now_us: u64,
    events: BTreeMap<(u64, u64), SimEvent>,
    /// A counter that breaks ties between events and provides unique IDs.
    last_id: u64,
    /// The multiplier for the delays of paced events.
    pace: u64,
}

impl EventQueue {
    pub(super) fn new(pace: u64) -> EventQueue {
        EventQueue { now_us: 0, events: BTreeMap::new(), last_id: 0, pace }
    }

    /// Takes the next event, and moves the clock to its time.
    pub(super) fn advance(&mut self) -> Option<SimEvent> {
        let ((due_us, _), event) = self.events.pop_first()?;
        self.now_us = due_us;
        Some(event)
    }

    pub(crate) fn now_us(&self) -> u64 {
        self.now_us
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(crate) fn schedule(&mut self, us: u64, event: SimEvent) {
        let number = self.next_id();
        let us = if event.is_paced() { us.saturating_mul(self.pace) } else { us };
        self.events.insert((self.now_us.saturating_add(us), number), event);
    }

    /// Returns the true wall-clock time. The run starts ten seconds after genesis.
    pub(crate) fn wall_ms(&self) -> u64 {
        GENESIS_MS.saturating_add(10_000 + self.now_us / 1_000)
    }
}
