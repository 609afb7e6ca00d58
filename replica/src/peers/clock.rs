//! The estimate of a peer's wall clock.
//!
//! A heartbeat that waited in a queue looks like one from a slow clock, so it gives only a lower bound. The answer to a
//! request gives an upper bound too, as in NTP: it was written after the request was sent. The estimate therefore falls
//! by more than [`TOLERANCE_MS`] only as far as an answer proves.

use crate::event::Now;
use crate::verify::Arrival;
use std::time::Duration;
use witan_consensus::engine::Tick;

/// A heartbeat that seems at most this late is believed.
const TOLERANCE_MS: i128 = 500;
/// The minimum interval between two probes of a peer.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Bounds on a peer's clock. They are relative to this node's monotonic clock, and so outlast a step of its wall clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct PeerClock {
    /// The lower bound from the last heartbeat.
    latest: i128,
    /// The highest lower bound that no answer has refuted.
    highest: i128,
    /// False while only unrequested heartbeats say that the peer is behind this node.
    is_confirmed: bool,
    probed: Option<Tick>,
}

fn since(tick: Tick, wall_ms: u64) -> i128 {
    i128::from(wall_ms) - i128::try_from(tick.0.as_millis()).unwrap_or(0)
}

impl PeerClock {
    /// Adds a heartbeat's timestamp to the estimate so far.
    pub(super) fn update(known: Option<PeerClock>, now: Now, wall_ms: u64, arrival: Arrival) -> PeerClock {
        let (lower, own) = (since(now.tick, wall_ms), since(now.tick, now.wall_ms));
        let mut clock =
            known.unwrap_or(PeerClock { latest: lower, highest: lower, is_confirmed: false, probed: None });
        let asked = match arrival {
            Arrival::Fresh => Some(now.tick),
            Arrival::Unrequested => None,
            Arrival::Answer(asked) => Some(asked),
        };
        (clock.latest, clock.highest) = (lower, clock.highest.max(lower));
        clock.is_confirmed |= own - clock.highest <= TOLERANCE_MS;
        if let Some(asked) = asked {
            let assumed = if clock.is_confirmed { clock.highest } else { own };
            (clock.highest, clock.is_confirmed) = (assumed.min(since(asked, wall_ms)), true);
        }
        clock
    }

    fn seems_late(&self) -> bool {
        self.highest - self.latest > TOLERANCE_MS
    }

    /// The peer's wall clock, in Unix milliseconds.
    pub(super) fn wall_ms(&self, now: Now) -> u64 {
        let base = if self.seems_late() { self.highest } else { self.latest };
        u64::try_from((base - since(now.tick, 0)).max(0)).unwrap_or(u64::MAX)
    }

    /// Whether the estimate is more than a first lower bound.
    pub(super) fn is_confirmed(&self) -> bool {
        self.is_confirmed
    }

    /// If a probe is due, returns the time of the last one, so that the caller can serve peers in turn.
    pub(super) fn due_probe(&self, now: Tick) -> Option<Option<Tick>> {
        let is_rested = self.probed.is_none_or(|last| now.0.saturating_sub(last.0) >= PROBE_INTERVAL);
        (is_rested && (self.seems_late() || !self.is_confirmed)).then_some(self.probed)
    }

    pub(super) fn on_probe(&mut self, now: Tick) {
        self.probed = Some(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(ms: u64) -> Now {
        Now { tick: Tick(Duration::from_millis(ms)), wall_ms: 1_000_000 + ms }
    }

    /// Feeds heartbeats as (own time, the peer's time, when it was asked), and returns the confirmed offset.
    fn offset(heartbeats: &[(u64, u64, Option<u64>)]) -> Option<i64> {
        let update = |known, (now, stamped, asked): &(u64, u64, Option<u64>)| {
            let arrival = asked.map_or(Arrival::Unrequested, |asked| Arrival::Answer(at(asked).tick));
            Some(PeerClock::update(known, at(*now), at(*stamped).wall_ms, arrival))
        };
        let clock = heartbeats.iter().fold(None, update).filter(PeerClock::is_confirmed)?;
        clock.wall_ms(at(0)).checked_signed_diff(at(0).wall_ms)
    }

    #[test]
    fn queueing_delay_is_no_offset() {
        let growing: Vec<_> = (0..100).map(|beat| (beat * 1_300, beat * 1_000, None)).collect();
        assert_eq!(offset(&growing), Some(0));
        assert_eq!(offset(&[(0, 0, None), (33_000, 1_000, None), (70_000, 50_000, Some(34_000))]), Some(0));
        assert_eq!(offset(&[(32_000, 0, None)]), None);
        assert_eq!(offset(&[(32_000, 0, None), (70_000, 50_000, Some(34_000))]), Some(0));
    }

    #[test]
    fn a_clock_that_is_ahead_shows_at_once_and_one_that_is_behind_after_a_probe() {
        assert_eq!(offset(&[(0, 0, None), (1_000, 11_000, None)]), Some(10_000));
        let stepped = [(20_000, 20_000, None), (21_000, 11_000, None), (22_020, 12_010, Some(22_000))];
        assert_eq!(
            [offset(&stepped[..2]), offset(&stepped), offset(&stepped[1..])],
            [Some(0), Some(-10_010), Some(-10_010)]
        );
    }

    #[test]
    fn a_peer_is_probed_only_while_its_heartbeats_seem_late() {
        let fresh = PeerClock::update(None, at(100), at(0).wall_ms, Arrival::Unrequested);
        let mut late = PeerClock::update(Some(fresh), at(5_000), at(1_000).wall_ms, Arrival::Unrequested);
        assert_eq!([fresh, late].map(|clock| clock.due_probe(at(5_000).tick)), [None, Some(None)]);
        late.on_probe(at(5_000).tick);
        assert_eq!([6_000, 7_000].map(|ms| late.due_probe(at(ms).tick).is_some()), [false, true]);
    }
}
