//! Runs that exhaust PBFT's watermark window: the window is small, and ledgers postpone their syncs, so that a member's
//! stable block lags behind its decided blocks.

use super::SimFault;
use crate::host::disk::SharedStore;
use crate::scenario::plan::Plan;
use crate::scenario::{GROUP, Scenario};
use crate::world::World;
use std::ops::RangeInclusive;
use witan_consensus::pbft::Pbft;
use witan_ledger::LedgerError;
use witan_replica::attack::{Custom, open_custom};
use witan_replica::{Credentials, Now, Open, Opened};
use witan_types::EngineKind;

/// One seed in this many has a small window.
const SMALL_WINDOW_SEEDS: u64 = 7;
/// The largest small window, in heights.
const LARGEST_SMALL_WINDOW: u64 = 3;
/// Percentage of random faults that are accompanied by a ledger lag.
const LAG_PERCENT: u64 = 25;
/// How long a ledger postpones its syncs, in microseconds.
const LAG: RangeInclusive<u64> = 500_000..=4_000_000;

impl Scenario {
    /// Returns PBFT's window in heights, if this run shrinks it. One seed in seven does, given a single group and
    /// random faults.
    pub fn small_window(&self) -> Option<usize> {
        let is_eligible = *self.inner_plan() == Plan::Drawn
            && self.running().eq([GROUP])
            && self.engine_of(GROUP) == EngineKind::Pbft;
        let size = 1 + self.seed / SMALL_WINDOW_SEEDS % LARGEST_SMALL_WINDOW;
        usize::try_from(size).ok().filter(|_| is_eligible && self.seed.is_multiple_of(SMALL_WINDOW_SEEDS))
    }

    /// Opens a PBFT replica with a window of `size` heights, and with the run's mutant if it has one.
    pub(crate) fn open_with_window(
        &self,
        open: Open<'_, SharedStore>,
        credentials: Credentials,
        now: Now,
        size: usize,
    ) -> Result<Opened, LedgerError> {
        #[cfg(feature = "planted-faults")]
        let rule_fault = self.rule_fault;
        let start = move |setup, records| {
            #[cfg(feature = "planted-faults")]
            if let Some(crate::RuleFault::Pbft(fault)) = rule_fault {
                return Pbft::open_with_window_and_fault(setup, records, size, fault);
            }
            Pbft::open_with_window(setup, records, size)
        };
        open_custom(open, Custom::new(credentials, start), now)
    }
}

impl World {
    /// In a run with a small window, randomly starts a ledger lag on one validator.
    pub(crate) fn draw_ledger_lag(&mut self) {
        if self.scenario.small_window().is_none() || !self.random.chance(LAG_PERCENT) {
            return;
        }
        let fault = SimFault::LedgerLag { node: self.random.index(self.scenario.nodes) };
        let lasts = self.random.within(LAG);
        self.inject_traced(fault, lasts);
    }
}
