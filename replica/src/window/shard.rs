//! The admission window of one shard.

use super::Backlog;
use crate::faults::PlantedFault;
use std::net::IpAddr;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Origin;
use witan_ledger::mempool::{Load, Loads};

/// Added to every window, so that it can grow from nothing and the nodes' windows converge to equal sizes.
const FLOOR: Load = Load { count: 256, bytes: 256 * 1024 };
/// The drain rate is averaged over this many target waits. With fewer, nodes would take turns at filling the shard.
const AVERAGED_TARGETS: u32 = 3;
/// In each target wait, light signers may exceed the window by one part in so many.
const RESERVE_PARTS: u128 = 8;
/// A request of at most this size gets into the reserve even after large ones have used up its bytes.
const SMALL_BYTES: u64 = 1024;
/// Other nodes count as loading the shard if they add one part in so many of a burst in a target wait.
const SHARING_PARTS: u128 = 32;
/// The most nodes among which a burst is divided.
const MAX_SHARING: usize = 8;
/// The retry delay after a first refusal.
pub(super) const MIN_DELAY: Duration = Duration::from_millis(100);

fn elapsed(since: Tick, now: Tick) -> Duration {
    now.0.saturating_sub(since.0)
}

/// The load of the last period, estimated from two consecutive fixed periods.
#[derive(Debug, Default)]
struct Recent {
    started: Tick,
    current: Load,
    previous: Load,
}

impl Recent {
    /// Adds a load, and returns the estimate.
    fn add(&mut self, now: Tick, period: Duration, load: Load) -> Load {
        let age = elapsed(self.started, now);
        if age >= period.saturating_mul(2) {
            *self = Recent { started: now, ..Recent::default() };
        } else if age >= period {
            let started = Tick(self.started.0 + period);
            *self = Recent { started, current: Load::default(), previous: self.current };
        }
        self.current = self.current + load;
        let overlap = period.saturating_sub(elapsed(self.started, now));
        self.current + self.previous.scaled(overlap.as_micros(), period.as_micros())
    }
}

#[derive(Debug)]
pub(super) struct ShardWindow {
    backlog: Backlog,
    /// The admitted load that has not reached the mempool yet.
    unverified: Loads,
    /// The drain rate is `drained` per `busy`, the time in which this node's clients had work pending. Both decay.
    drained: Load,
    busy: Duration,
    /// The time up to which `busy` is counted.
    counted_at: Tick,
    /// The last time that the shard executed a transaction or this node had none pending.
    progressed_at: Tick,
    /// The last time that a request found no room. `None` while a burst is allowed.
    congested_at: Option<Tick>,
    executed_for_others: Recent,
    is_shared: bool,
    reserve: Recent,
    refused: Recent,
}

impl ShardWindow {
    pub(super) fn new(now: Tick, backlog: Backlog) -> ShardWindow {
        ShardWindow {
            backlog,
            unverified: Loads::default(),
            drained: Load::default(),
            busy: Duration::ZERO,
            counted_at: now,
            progressed_at: now,
            congested_at: None,
            executed_for_others: Recent::default(),
            is_shared: false,
            reserve: Recent::default(),
            refused: Recent::default(),
        }
    }

    pub(super) fn observe(&mut self, now: Tick, backlog: Backlog) {
        self.count_busy_time(now);
        let drained = backlog.drained - self.backlog.drained;
        let executed = backlog.executed - self.backlog.executed;
        if executed.count > 0 {
            self.progressed_at = now;
        }
        self.drained = self.drained + drained;
        let averaged = backlog.target.saturating_mul(AVERAGED_TARGETS);
        // Decaying at every report would round a low rate down to nothing.
        if self.busy > averaged + averaged / 8 {
            self.drained = self.drained.scaled(averaged.as_micros(), self.busy.as_micros());
            self.busy = averaged;
        }
        let others = self.executed_for_others.add(now, backlog.target, executed - drained);
        self.is_shared =
            !(others + backlog.pending.others()).is_below(backlog.burst.scaled(1, SHARING_PARTS));
        self.backlog = backlog;
        let is_calm = self.congested_at.is_some_and(|since| elapsed(since, now) >= self.backlog.target);
        if is_calm && self.held().is_below(self.window().scaled(1, 2)) {
            self.congested_at = None;
        }
    }

    /// A stall says nothing about the shard's capacity, so it counts for at most one target wait.
    fn count_busy_time(&mut self, now: Tick) {
        if self.held().count == 0 {
            self.progressed_at = now;
        } else if self.backlog.mutant.is(PlantedFault::StallsShutWindow) {
            self.busy += elapsed(self.counted_at, now);
        } else {
            let stalled_at = Tick(self.progressed_at.0.saturating_add(self.backlog.target));
            self.busy += elapsed(self.counted_at, now.min(stalled_at));
        }
        self.counted_at = self.counted_at.max(now);
    }

    fn held(&self) -> Load {
        self.backlog.pending.clients() + self.unverified.clients()
    }

    fn window(&self) -> Load {
        let target = self.backlog.target;
        // A few quick blocks are too short a sample to extrapolate.
        FLOOR + self.drained.scaled(target.as_micros(), self.busy.max(target / 2).as_micros())
    }

    pub(super) fn limit(&self) -> Load {
        if self.backlog.is_cut_off {
            Load::default()
        } else if self.congested_at.is_some() {
            self.window()
        } else {
            let sharing = if self.is_shared { self.backlog.members.clamp(2, MAX_SHARING) } else { 1 };
            self.window().at_least(self.backlog.burst.scaled(1, sharing as u128))
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.held().is_below(self.limit())
    }

    pub(super) fn on_congested(&mut self, now: Tick) {
        self.congested_at = Some(now);
    }

    fn makes_exceptions(&self) -> bool {
        !self.backlog.is_cut_off && !self.backlog.mutant.is(PlantedFault::WindowStarvesLightClients)
    }

    /// Whether a client stays within an equal share of the window. Any share has room for one small request.
    pub(super) fn fits_share(&self, client: IpAddr, load: Load, is_small: bool) -> bool {
        let (pending, unverified) = (&self.backlog.pending, &self.unverified);
        let clients = 1 + pending.clients_beside(client).max(unverified.clients_beside(client));
        let held = pending.of_client(client) + unverified.of_client(client);
        self.makes_exceptions()
            && ((is_small && held.count == 0)
                || (held + load).is_below(self.window().scaled(1, clients as u128)))
    }

    /// Charges a light signer's load to the reserve, if it has room. Half of it is kept for signers with nothing pending.
    pub(super) fn take_reserve(&mut self, now: Tick, load: Load, pending_of_signer: usize) -> bool {
        let reserve = self.window().scaled(1, RESERVE_PARTS).at_least(FLOOR.scaled(1, 2));
        let usable = reserve.scaled(1, if pending_of_signer == 0 { 1 } else { 2 });
        let used = self.reserve.add(now, self.backlog.target, Load::default());
        let has_bytes = used.bytes < usable.bytes || load.bytes <= SMALL_BYTES;
        let fits = self.makes_exceptions() && used.count < usable.count && has_bytes;
        if fits {
            self.reserve.current = self.reserve.current + load;
        }
        fits
    }

    pub(super) fn occupy(&mut self, now: Tick, client: IpAddr, load: Load) {
        self.count_busy_time(now);
        self.unverified.add(Origin::Client(client), load);
    }

    pub(super) fn release(&mut self, client: IpAddr, load: Load, refunds_reserve: bool) {
        self.unverified.remove(Origin::Client(client), load);
        if refunds_reserve {
            self.reserve.current = self.reserve.current - load;
        }
    }

    /// The delay is longest once a whole window was refused within a target wait. It stays below that wait, so clients
    /// return before the backlog runs out.
    pub(super) fn on_refused(&mut self, now: Tick, load: Load) -> Duration {
        // A mempool that is full of parked transactions is no sign of overload.
        if !self.held().is_below(self.window()) {
            self.on_congested(now);
        }
        let (refused, window) = (self.refused.add(now, self.backlog.target, load), self.window());
        let percent = |part: u64, whole: u64| u32::try_from(part.saturating_mul(100) / whole).unwrap_or(100);
        let percent = percent(refused.count, window.count).max(percent(refused.bytes, window.bytes)).min(100);
        MIN_DELAY + (self.backlog.target / 3 * 2).saturating_sub(MIN_DELAY) / 100 * percent
    }
}
