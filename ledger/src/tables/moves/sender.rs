//! The source's progress in a move, and its deadlines.

use crate::model::rules::Rule;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::genesis::Parameters;
use witan_types::{Height, Key};

/// The number of unacknowledged chunks. More would delay the prepares behind them in the channel.
pub(crate) const WINDOW: u32 = 4;
/// At this many queued items, new transactions on the slots wait.
pub(crate) const MAX_BACKLOG: usize = 32_768;
/// A move whose backlog is full is abandoned if the target acknowledges nothing for this long. Milliseconds.
const SILENCE_MS: u64 = 10_000;
/// The time allowed for the first drain. Each further one gets twice as long, after a rest of twice that. Milliseconds.
const FIRST_DRAIN_MS: u64 = 1_000;
const MAX_DRAIN_DOUBLINGS: u32 = 4;
/// The longest time for which a source defers new transactions in order to finish a move. Milliseconds. From protocol
/// version 7 it is [scaled](Parameters::scale).
pub const MAX_DRAIN_MS: u64 = FIRST_DRAIN_MS << MAX_DRAIN_DOUBLINGS;

/// The source's timeouts in one epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    first_drain_ms: u64,
    silence_ms: u64,
}

impl Timeouts {
    pub(crate) fn new(parameters: &Parameters, protocol: u32) -> Timeouts {
        let scale = |ms| if Rule::ScaledMoves.applies_in(protocol) { parameters.scale_ms(ms) } else { ms };
        Timeouts { first_drain_ms: scale(FIRST_DRAIN_MS), silence_ms: scale(SILENCE_MS) }
    }
}

/// How the source treats transactions on the moving slots.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Phase {
    /// It executes them.
    Serving {
        /// The block time from which it may drain; Unix milliseconds.
        until_ms: u64,
    },
    /// It defers new ones, and lets those finish that began earlier.
    Draining {
        /// Unix milliseconds.
        since_ms: u64,
    },
    /// It defers all, and only the target's answer ends that.
    Frozen {
        /// The block that froze the slots.
        height: Height,
    },
}

/// The source's progress in a move.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Sender {
    /// The phase.
    pub phase: Phase,
    /// The next key to copy, or `None` once all are copied.
    pub cursor: Option<Key>,
    /// The number of entries sent, including changes.
    pub sent: u64,
    /// The number of unacknowledged chunks.
    pub in_flight: u32,
    /// The block time since which an acknowledgement is awaited; Unix milliseconds.
    pub awaited_since_ms: u64,
    /// The number of drains that timed out.
    pub failed_drains: u32,
    /// Whether the target has acknowledged nothing since a drain timed out with chunks in flight.
    pub is_target_silent: bool,
    /// At least the last expiry of the transactions that ended before the move, whose slots are not on record.
    pub(crate) horizon_ms: u64,
}

impl Sender {
    /// The height at which the slots were frozen, once they are.
    pub fn frozen_at(&self) -> Option<Height> {
        if let Phase::Frozen { height } = self.phase { Some(height) } else { None }
    }

    /// See [`Moves::pauses`](super::Moves::pauses). Older transactions pass during a drain, so that two sources whose
    /// pending transactions need each other's slots cannot block each other.
    pub(super) fn pauses(&self, began_ms: Option<u64>, backlog: usize) -> bool {
        match self.phase {
            Phase::Serving { .. } => backlog >= MAX_BACKLOG,
            Phase::Draining { since_ms } => began_ms.is_none_or(|began_ms| began_ms > since_ms),
            Phase::Frozen { .. } => true,
        }
    }

    pub(super) fn next_due_ms(&self, backlog: usize, timeouts: Timeouts) -> Option<u64> {
        if self.in_flight < WINDOW && (self.cursor.is_some() || backlog > 0) {
            return Some(0);
        }
        let phase_ends_ms = match self.phase {
            Phase::Serving { until_ms } => self.may_drain().then_some(until_ms),
            Phase::Draining { since_ms } => Some(since_ms.saturating_add(self.drain_ms(timeouts))),
            Phase::Frozen { .. } => None,
        };
        phase_ends_ms.into_iter().chain(self.abandon_at_ms(backlog, timeouts)).min()
    }

    pub(crate) fn may_drain(&self) -> bool {
        self.cursor.is_none() && self.in_flight < WINDOW && !self.is_target_silent
    }

    pub(crate) fn drain_ms(&self, timeouts: Timeouts) -> u64 {
        timeouts.first_drain_ms << self.failed_drains.min(MAX_DRAIN_DOUBLINGS)
    }

    pub(crate) fn abandon_at_ms(&self, backlog: usize, timeouts: Timeouts) -> Option<u64> {
        (backlog >= MAX_BACKLOG && self.in_flight > 0)
            .then(|| self.awaited_since_ms.saturating_add(timeouts.silence_ms))
    }
}
