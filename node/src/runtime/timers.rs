//! The event loop's timers. Setting a timer again replaces its deadline.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_replica::Timer;
use witan_types::GroupId;

/// A timer's key.
type Name = (GroupId, Timer);

/// Timers ordered by deadline, measured from the start of the event loop.
#[derive(Debug, Default)]
pub(crate) struct Timers {
    moments: BTreeMap<Name, Duration>,
    order: BTreeSet<(Duration, Name)>,
}

impl Timers {
    /// Sets a timer. A heartbeat moves to the nearest multiple of its interval, so that all groups send theirs together.
    pub(crate) fn start(&mut self, name: Name, now: Duration, after: Duration) {
        let excess = match name.1 {
            Timer::Heartbeat => (now + after / 2).as_nanos().checked_rem(after.as_nanos()),
            _ => None,
        };
        let moment =
            excess.map_or(now + after, |excess| now + after / 2 - Duration::from_nanos_u128(excess) + after);
        self.set(name, moment);
    }

    fn set(&mut self, name: Name, moment: Duration) {
        if let Some(earlier) = self.moments.insert(name.clone(), moment) {
            self.order.remove(&(earlier, name.clone()));
        }
        self.order.insert((moment, name));
    }

    /// Cancels all timers of a group.
    pub(crate) fn clear(&mut self, group: GroupId) {
        self.moments.retain(|(of, _), _| *of != group);
        self.order.retain(|(_, (of, _))| *of != group);
    }

    /// Returns the time until the next deadline; zero if a timer is due.
    pub(crate) fn until_next(&self, now: Duration) -> Duration {
        self.order.first().map_or(Duration::MAX, |(moment, _)| moment.saturating_sub(now))
    }

    /// Removes and returns the due timers, earliest first.
    pub(crate) fn due(&mut self, now: Duration) -> Vec<Name> {
        let mut due = Vec::new();
        while self.order.first().is_some_and(|(moment, _)| *moment <= now) {
            if let Some((_, name)) = self.order.pop_first() {
                self.moments.remove(&name);
                due.push(name);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(timer: Timer) -> Name {
        (GroupId(1), timer)
    }

    #[test]
    fn the_heartbeats_of_all_groups_fire_together() {
        let (mut timers, ms) = (Timers::default(), Duration::from_millis);
        for (group, now) in [(1, 6_600), (2, 7_001), (3, 7_400)] {
            timers.start((GroupId(group), Timer::Heartbeat), ms(now), ms(1_000));
        }
        timers.start(name(Timer::Propose), ms(7_400), ms(1_000));
        assert_eq!([7_999, 8_000, 8_399, 8_400].map(|now| timers.due(ms(now)).len()), [0, 3, 0, 1]);
    }

    #[test]
    fn a_rescheduled_timer_fires_once_at_the_later_deadline() {
        let mut timers = Timers::default();
        timers.set(name(Timer::Heartbeat), Duration::from_secs(1));
        timers.set(name(Timer::Propose), Duration::from_secs(2));
        timers.set(name(Timer::Heartbeat), Duration::from_secs(3));
        assert_eq!(timers.until_next(Duration::from_secs(1)), Duration::from_secs(1));
        assert_eq!(timers.due(Duration::from_secs(2)), vec![name(Timer::Propose)]);
        assert_eq!(timers.due(Duration::from_secs(9)), vec![name(Timer::Heartbeat)]);
        assert_eq!(timers.until_next(Duration::from_secs(9)), Duration::MAX);
    }
}
