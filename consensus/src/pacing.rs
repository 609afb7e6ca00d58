//! Time as engines use it: time-outs that back off and differ from member to member, and answers whose rate is limited.

use crate::engine::{Setup, Tick};
use crate::fanout::{Backoff, Fanout};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{ValidatorIndex, sha256};

/// The base time-out, half as long again for each of `times`, capped at the longest.
pub(crate) fn backed_off(setup: &Setup, times: u64) -> Duration {
    let mut timeout = setup.base_timeout.min(setup.max_timeout);
    for _ in 0..times.min(64) {
        timeout = timeout.saturating_add(timeout / 2).min(setup.max_timeout);
    }
    timeout
}

/// `timeout` and up to `thousandths` of it more, by a choice that differs from member to member and view to view.
pub(crate) fn spread(setup: &Setup, view: u64, timeout: Duration, thousandths: u32) -> Duration {
    let (seed, me) = (setup.seed.to_le_bytes(), setup.me.0.to_le_bytes());
    let choice = sha256(&[b"witan time-out", &seed, &me, &view.to_le_bytes()]);
    let [a, b, c, d, ..] = *choice.as_bytes();
    let share = u32::from_le_bytes([a, b, c, d]) % thousandths.saturating_add(1);
    timeout.saturating_add(timeout / 1000 * share)
}

/// Leaders whose last turn was given up, and whether they have been heard of since.
///
/// A group with a dead member would otherwise wait a whole time-out in each of its turns. Whom to doubt is each member's
/// own affair: only how long it waits depends on it, and nothing that it signs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Doubts {
    failed: BTreeMap<ValidatorIndex, bool>,
}

impl Doubts {
    /// A turn of this leader was given up.
    pub(crate) fn failed(&mut self, leader: ValidatorIndex) {
        self.failed.insert(leader, false);
    }

    /// A turn of this leader brought a block.
    pub(crate) fn succeeded(&mut self, leader: ValidatorIndex) {
        self.failed.remove(&leader);
    }

    /// This member said something.
    pub(crate) fn heard(&mut self, member: ValidatorIndex) {
        if let Some(heard) = self.failed.get_mut(&member) {
            *heard = true;
        }
    }

    /// How long to wait for `leader` in `view`, after `failures` views given up in a row: longer with each, capped; half
    /// of the base if its last turn was given up too, an eighth if it was silent ever since. At most f + 1 times in a row
    /// is that so short: then every leader has its full time, doubted or not.
    pub(crate) fn patience(
        &self,
        setup: &Setup,
        view: u64,
        (leader, fanout, backoff): (ValidatorIndex, &Fanout, &Backoff),
        failures: u64,
    ) -> Duration {
        let few = usize::try_from(failures).is_ok_and(|few| few <= setup.committee.max_faulty());
        let timeout = match self.failed.get(&leader).filter(|_| few) {
            // Silence means nothing while votes go to collectors.
            Some(false) if !fanout.is_collector(leader) => setup.base_timeout / 8,
            Some(_) => setup.base_timeout / 2,
            None => backed_off(setup, failures),
        };
        spread(setup, view, backoff.extend(setup, fanout, leader, timeout), 100)
    }
}

/// A timer that can be stopped. Hosts cancel no timer, so each setting has a number, and only the latest counts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Countdown {
    number: u64,
    is_running: bool,
}

impl Countdown {
    /// Starts a new setting, and returns its number.
    pub(crate) fn start(&mut self) -> u64 {
        *self = Countdown { number: self.number.wrapping_add(1), is_running: true };
        self.number
    }

    pub(crate) fn stop(&mut self) {
        self.is_running = false;
    }

    /// The number of the running setting.
    pub(crate) fn running(&self) -> Option<u64> {
        self.is_running.then_some(self.number)
    }

    /// Handles a timeout. Returns whether it is the running setting's, which it ends.
    pub(crate) fn fires(&mut self, number: u64) -> bool {
        let is_current = self.running() == Some(number);
        self.is_running &= !is_current;
        is_current
    }
}

/// How often something is done for each member.
#[derive(Clone, Debug, Default)]
pub(crate) struct RateLimit {
    /// When that was, and the highest number that the member was given.
    last: BTreeMap<ValidatorIndex, (Tick, u64)>,
}

impl RateLimit {
    /// Whether `gap` has passed since this was last done for the member; if so, it counts as done now.
    pub(crate) fn is_due(&mut self, member: ValidatorIndex, now: Tick, gap: Duration) -> bool {
        self.new_above(member, (now, gap), 0).is_some()
    }

    /// Above which number a member may be given things that are numbered up to `newest`: 0, if `gap` has passed since it
    /// last could have all; else what it was given before, so that nothing new has to wait, and whoever asks without end
    /// gets each thing once. None, if nothing is new.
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
