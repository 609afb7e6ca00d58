//! Timeouts with backoff and jitter, cancellable timers, and per-peer rate limits.

use crate::engine::{Setup, Tick};
use crate::fanout::{Backoff, Fanout};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{ValidatorIndex, sha256};

/// The timeout after `times` steps of exponential backoff: `min(base_timeout * 1.5^times, max_timeout)`.
pub(crate) fn backed_off(setup: &Setup, times: u64) -> Duration {
    let mut timeout = setup.base_timeout.min(setup.max_timeout);
    for _ in 0..times.min(64) {
        timeout = timeout.saturating_add(timeout / 2).min(setup.max_timeout);
    }
    timeout
}

/// Lengthens `timeout` by a pseudorandom fraction of at most `thousandths` / 1000. The fraction is derived from the
/// seed, this member's index and the view.
pub(crate) fn spread(setup: &Setup, view: u64, timeout: Duration, thousandths: u32) -> Duration {
    let (seed, me) = (setup.seed.to_le_bytes(), setup.me.0.to_le_bytes());
    let choice = sha256(&[b"witan time-out", &seed, &me, &view.to_le_bytes()]);
    let [a, b, c, d, ..] = *choice.as_bytes();
    let share = u32::from_le_bytes([a, b, c, d]) % thousandths.saturating_add(1);
    timeout.saturating_add(timeout / 1000 * share)
}

/// The leaders whose last turn timed out, and whether each has sent a message since.
///
/// These leaders get shorter timeouts, so that a crashed member does not cost a full timeout in each of its turns.
/// Members need not agree on this set: it affects only how long they wait, not what they may sign.
#[derive(Clone, Debug, Default)]
pub(crate) struct Doubts {
    failed: BTreeMap<ValidatorIndex, bool>,
}

impl Doubts {
    /// Records that this leader's turn timed out.
    pub(crate) fn failed(&mut self, leader: ValidatorIndex) {
        self.failed.insert(leader, false);
    }

    /// Records that this leader's turn produced a block.
    pub(crate) fn succeeded(&mut self, leader: ValidatorIndex) {
        self.failed.remove(&leader);
    }

    /// Records that a message from this member has arrived.
    pub(crate) fn heard(&mut self, member: ValidatorIndex) {
        if let Some(heard) = self.failed.get_mut(&member) {
            *heard = true;
        }
    }

    /// How long to wait for `leader` in `view`. The normal timeout grows exponentially, up to a cap, with `failures`:
    /// the number of consecutive failed views. A leader whose last turn timed out gets only half the base timeout, or
    /// an eighth if it has been silent since. After f + 1 consecutive failures, every leader gets the normal timeout.
    pub(crate) fn patience(
        &self,
        setup: &Setup,
        view: u64,
        (leader, fanout, backoff): (ValidatorIndex, &Fanout, &Backoff),
        failures: u64,
    ) -> Duration {
        let few = usize::try_from(failures).is_ok_and(|few| few <= setup.committee.max_faulty());
        let timeout = match self.failed.get(&leader).filter(|_| few) {
            // Silence suggests a crash only if `leader` broadcasts its votes. If it sends them to a collector instead,
            // this member may hear nothing from it although it is alive.
            Some(false) if !fanout.is_collector(leader) => setup.base_timeout / 8,
            Some(_) => setup.base_timeout / 2,
            None => backed_off(setup, failures),
        };
        spread(setup, view, backoff.extend(setup, fanout, leader, timeout), 100)
    }
}

/// A cancellable timer. The host cannot cancel a timer, so each start gets a new serial number, and a timeout that
/// carries an old number is ignored.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Countdown {
    number: u64,
    is_running: bool,
}

impl Countdown {
    /// Starts or restarts the timer, and returns its new serial number.
    pub(crate) fn start(&mut self) -> u64 {
        *self = Countdown { number: self.number.wrapping_add(1), is_running: true };
        self.number
    }

    pub(crate) fn stop(&mut self) {
        self.is_running = false;
    }

    /// The timer's serial number, if it is running.
    pub(crate) fn running(&self) -> Option<u64> {
        self.is_running.then_some(self.number)
    }

    /// Handles a timeout. If `number` is current, stops the timer and returns true.
    pub(crate) fn fires(&mut self, number: u64) -> bool {
        let is_current = self.running() == Some(number);
        self.is_running &= !is_current;
        is_current
    }
}

/// A per-peer rate limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct RateLimit {
    /// For each peer, the time at which its current interval began, and the highest `newest` value with which
    /// `new_above` has allowed a reply.
    last: BTreeMap<ValidatorIndex, (Tick, u64)>,
}

impl RateLimit {
    /// Whether a request from `member` may be served now. After returning true, this returns false for that member
    /// until `gap` has passed.
    pub(crate) fn is_due(&mut self, member: ValidatorIndex, now: Tick, gap: Duration) -> bool {
        self.new_above(member, (now, gap), 0).is_some()
    }

    /// Decides which items to send in reply to `member`, where `newest` is the highest item number. `Some(n)` allows
    /// the items above `n`, and `None` allows nothing.
    ///
    /// The first request in each interval of length `gap` may get all items. Later requests in the interval get only
    /// items that the member has not been sent yet. New items thus never wait, while a flood of requests gets each item
    /// only once per interval.
    pub(crate) fn new_above(
        &mut self,
        member: ValidatorIndex,
        (now, gap): (Tick, Duration),
        newest: u64,
    ) -> Option<u64> {
        let known = self.last.get(&member).copied();
        let is_due = known.is_none_or(|(last, _)| now.0.saturating_sub(last.0) >= gap);
        let (last, given) = known.unwrap_or((now, 0));
        if !is_due && newest <= given {
            return None;
        }
        let since = if is_due { now } else { last };
        self.last.insert(member, (since, given.max(newest)));
        Some(if is_due { 0 } else { given })
    }
}
