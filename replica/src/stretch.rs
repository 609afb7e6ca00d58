//! The batching delay factor ("stretch") for blocks and batches.
//!
//! Each block or batch costs every member messages, signatures and writes, whatever its size. A host under
//! CPU pressure therefore produces fewer and larger ones, the more so the more groups share the CPU. A host
//! is *crowded* when several groups are active and verification queues are long.

use crate::event::Now;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::GroupId;

/// The lifetime of an observation.
const OBSERVATION_TTL: Duration = Duration::from_millis(500);
/// The base interval between blocks under load, and the unit that converts queueing delay into a factor.
pub(crate) const BASE_INTERVAL: Duration = Duration::from_millis(25);
/// The maximum factor on a host that is not crowded.
pub(crate) const MAX_UNCROWDED: u32 = 8;
/// The factor on a crowded host. It is the same on all hosts, so that their delays end at the same times.
const CROWDED: u32 = 16;
/// The minimum number of active groups on a crowded host.
const CROWDED_GROUPS: usize = 3;
/// The minimum verification queueing delay on a crowded host.
const CROWDED_WAIT: Duration = Duration::from_millis(75);
/// A host stays crowded for several block intervals, because there may be no observation between two blocks.
const CROWDED_FOR: Duration = Duration::from_secs(2);

/// Computes a host's batching delay factor from its CPU pressure and its number of active groups.
#[derive(Debug)]
pub struct Stretch {
    /// The last time that CPU pressure was observed.
    pressure: Option<Tick>,
    /// The longest recent verification queueing delay, and the time of that observation.
    longest_wait: (Tick, Duration),
    /// The time of each group's last ledger write.
    wrote: BTreeMap<GroupId, Tick>,
    /// The last time that the host was observed to be crowded.
    crowded: Option<Tick>,
    reported: u32,
}

impl Default for Stretch {
    fn default() -> Stretch {
        Stretch {
            pressure: None,
            longest_wait: Default::default(),
            wrote: BTreeMap::new(),
            crowded: None,
            reported: 1,
        }
    }
}

impl Stretch {
    /// Records CPU pressure, with the time that transactions `waited` for verification.
    pub fn saw_shortage(&mut self, now: Tick, waited: Duration) {
        self.pressure = Some(now);
        let (seen, longest) = self.longest_wait;
        if waited >= longest || !is_recent(seen, now) {
            self.longest_wait = (now, waited);
        }
        if waited >= CROWDED_WAIT && self.active_groups(now) >= CROWDED_GROUPS {
            self.crowded = Some(now);
        }
    }

    /// Records a ledger write, which marks the group as active.
    pub fn wrote(&mut self, group: GroupId, now: Tick) {
        self.wrote.insert(group, now);
    }

    /// Returns the factor for [`Event::Stretch`](crate::Event::Stretch), if it changed since the last call.
    ///
    /// The factor is normally 1. Under CPU pressure it is the number of active groups plus one, or the recent
    /// queueing delay in base intervals if that is larger, up to a cap. A crowded host uses a fixed, higher
    /// factor.
    pub fn changed(&mut self, now: Tick) -> Option<u32> {
        let for_groups = u32::try_from(self.active_groups(now)).unwrap_or(u32::MAX).saturating_add(1);
        let waited =
            u32::try_from(self.longest_wait.1.as_millis() / BASE_INTERVAL.as_millis()).unwrap_or(u32::MAX);
        let stretch = if self.crowded.is_some_and(|seen| now.0.saturating_sub(seen.0) < CROWDED_FOR) {
            CROWDED
        } else if self.pressure.is_some_and(|seen| is_recent(seen, now)) {
            for_groups.max(waited).min(MAX_UNCROWDED)
        } else {
            1
        };
        (std::mem::replace(&mut self.reported, stretch) != stretch).then_some(stretch)
    }

    fn active_groups(&self, now: Tick) -> usize {
        self.wrote.values().filter(|moment| is_recent(**moment, now)).count()
    }
}

/// Time left in a delay of length `wait` that began at `since`. On a crowded host the delay ends at the next
/// wall-clock multiple of `wait`, so that all groups on all members send together and share packets, fsyncs
/// and signature batches. It never exceeds `wait`, whatever the wall clock does.
pub(crate) fn time_left(wait: Duration, since: Tick, now: Now, stretch: u32) -> Duration {
    let waited = now.tick.0.saturating_sub(since.0);
    let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
    let since_boundary = now.wall_ms.checked_rem(wait_ms).filter(|_| stretch > MAX_UNCROWDED);
    match since_boundary.map(Duration::from_millis) {
        // A delay that began just before a boundary, as happens with clock skew, does not end at that
        // boundary.
        Some(since_boundary) if waited > since_boundary + wait / 8 => Duration::ZERO,
        Some(since_boundary) => wait.saturating_sub(since_boundary.max(waited)),
        None => wait.saturating_sub(waited),
    }
}

fn is_recent(moment: Tick, now: Tick) -> bool {
    now.0.saturating_sub(moment.0) < OBSERVATION_TTL
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The factor reported at time `at`, given the number of active groups and the queueing delay.
    fn reported(stretch: &mut Stretch, at: Duration, groups: u32, waited: Duration) -> Option<u32> {
        (1..=groups).for_each(|group| stretch.wrote(GroupId(group), Tick(at)));
        stretch.saw_shortage(Tick(at), waited);
        stretch.changed(Tick(at))
    }

    #[test]
    fn the_delay_doubles_under_cpu_pressure() {
        let (mut stretch, start) = (Stretch::default(), Duration::from_secs(9));
        stretch.wrote(GroupId(1), Tick(start));
        assert_eq!(stretch.changed(Tick(start)), None, "as usual");
        assert_eq!(reported(&mut stretch, start, 1, Duration::ZERO), Some(2));
        assert_eq!(stretch.changed(Tick(start)), None, "they were told");
        assert_eq!(
            stretch.changed(Tick(start + OBSERVATION_TTL)),
            Some(1),
            "what was seen long ago counts no more"
        );
    }

    #[test]
    fn the_delay_of_one_group_follows_recent_queueing_delay_up_to_a_bound() {
        let (mut stretch, start) = (Stretch::default(), Duration::from_secs(9));
        let mut reported = |at, waited| reported(&mut stretch, at, 1, waited);
        assert_eq!(reported(start, BASE_INTERVAL * 4), Some(4));
        let later = start + OBSERVATION_TTL - Duration::from_millis(1);
        assert_eq!(reported(later, BASE_INTERVAL * 3), None, "the longest counts for a while");
        assert_eq!(reported(start + OBSERVATION_TTL, BASE_INTERVAL * 3), Some(3));
        assert_eq!(reported(start + OBSERVATION_TTL, BASE_INTERVAL * 50), Some(MAX_UNCROWDED));
    }

    #[test]
    fn an_idle_group_does_not_increase_the_delay_of_others() {
        let (mut stretch, start) = (Stretch::default(), Duration::from_secs(9));
        assert_eq!(reported(&mut stretch, start, 2, Duration::ZERO), Some(3));
        assert_eq!(reported(&mut stretch, start + OBSERVATION_TTL, 1, Duration::ZERO), Some(2));
    }

    #[test]
    fn the_delay_grows_with_active_groups_and_peaks_with_queueing_delay() {
        for (groups, waited, expected) in
            [(3, 0, 4), (8, 0, 8), (8, 2, 8), (8, 3, 16), (3, 50, 16), (2, 50, 8)]
        {
            let reported =
                reported(&mut Stretch::default(), Duration::from_secs(9), groups, BASE_INTERVAL * waited);
            assert_eq!(reported, Some(expected), "{groups} groups, {waited}");
        }
    }

    #[test]
    fn a_host_stays_crowded_between_beats_but_not_for_long() {
        let (mut stretch, start) = (Stretch::default(), Duration::from_secs(9));
        assert_eq!(reported(&mut stretch, start, 8, CROWDED_WAIT), Some(CROWDED));
        assert_eq!(stretch.changed(Tick(start + BASE_INTERVAL * CROWDED * 2)), None);
        assert_eq!(stretch.changed(Tick(start + CROWDED_FOR)), Some(1));
    }

    /// The actual length in milliseconds of a 400 ms delay that is rechecked whenever its timer fires.
    /// `wall_ms` maps elapsed time to the wall clock.
    fn over_after(stretch: u32, wall_ms: impl Fn(u64) -> u64) -> u64 {
        let mut waited_ms = 0;
        loop {
            let now = Now { tick: Tick(Duration::from_millis(waited_ms)), wall_ms: wall_ms(waited_ms) };
            match time_left(Duration::from_millis(400), Tick::default(), now, stretch).as_millis() {
                0 => return waited_ms,
                left => waited_ms += u64::try_from(left).unwrap(),
            }
        }
    }

    #[test]
    fn delays_on_a_crowded_host_end_on_a_beat_regardless_of_their_start() {
        for began in 4_000..4_350 {
            assert_eq!(began + over_after(CROWDED, |waited| began + waited), 4_400);
            assert_eq!(over_after(MAX_UNCROWDED, |waited| began + waited), 400, "and only there");
        }
        assert_eq!(over_after(CROWDED, |waited| 4_390 + waited), 400, "no second block for the same beat");
    }

    #[test]
    fn no_wall_clock_change_extends_a_delay() {
        for began in 4_000..4_400 {
            assert!(over_after(CROWDED, |_| began) <= 400, "one that stands still");
            assert!(over_after(CROWDED, |waited| began - waited) <= 400, "one that runs backwards");
        }
    }
}
