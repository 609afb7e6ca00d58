//! Block proposal and validation. `pacing` decides when the leader proposes, `draft` selects the contents,
//! and `validate` checks other leaders' blocks. All three track the undecided blocks, so that a proposal does
//! not repeat its ancestors' contents.

mod draft;
mod pacing;
mod reminder;
mod throttle;
mod undecided;
mod validate;

pub(crate) use validate::BlockValidator;

use crate::batches::Batches;
use crate::commit::MAX_UNSEALED;
use crate::context::{Context, Step};
use crate::event::{Now, Timer};
use crate::pool::{Pool, PoolChanges};
use crate::relay::Inbox;
use pacing::Pacing;
use reminder::Reminder;
use std::time::Duration;
use throttle::Throttle;
use undecided::UndecidedBlocks;
use witan_consensus::engine::{Draft, Turn};
use witan_ledger::Store;
use witan_types::{Header, Height, NodeId, Payload};

/// The leader's state.
#[derive(Debug)]
pub(crate) struct Proposer {
    /// The turn for which the engine awaits a payload.
    turn: Option<Turn>,
    undecided: UndecidedBlocks,
    /// Mempool scan cursor: transactions with a lower arrival number are in an ancestor of the turn.
    scan_from: u64,
    throttle: Throttle,
    reminder: Reminder,
    /// The block time for which `Timer::Due` is set, in Unix milliseconds.
    due_timer: Option<u64>,
}

/// The sources of a block's contents.
pub(crate) struct Sources<'a> {
    pub(crate) pool: &'a mut Pool,
    pub(crate) batches: &'a mut Batches,
    pub(crate) inbox: &'a Inbox,
}

/// The group's progress, as far as it affects proposals.
#[derive(Clone, Copy)]
pub(crate) struct Progress {
    pub(crate) sealed: Height,
    pub(crate) is_stalled: bool,
    /// Whether the chain has no block yet and a quorum is reachable.
    pub(crate) is_first_block_due: bool,
}

impl Proposer {
    pub(crate) fn new(now: Now) -> Proposer {
        let undecided = UndecidedBlocks::new(now.tick);
        let (throttle, reminder) = Default::default();
        Proposer { turn: None, undecided, scan_from: 0, throttle, reminder, due_timer: None }
    }

    /// Records the engine's request for a payload, replacing any earlier turn.
    pub(crate) fn on_turn(&mut self, now: Now, turn: Turn, batches: &Batches) {
        self.undecided.set_ancestors(now.tick, turn.ancestors.iter().chain(batches.decided()));
        (self.turn, self.scan_from) = (Some(turn), 0);
    }

    pub(crate) fn on_executed(&mut self, now: Now, header: &Header, changes: &PoolChanges) {
        self.throttle.charge(header.time_ms, changes.expensive_bytes);
        self.undecided.on_executed(now.tick, header);
        if changes.has_unparked {
            self.on_unparked();
        }
    }

    /// Notes that parked transactions have become eligible.
    pub(crate) fn on_unparked(&mut self) {
        self.scan_from = 0;
    }

    /// A view of the pending work.
    pub(crate) fn pacing<'a, S>(
        &'a self,
        cx: &'a Context<S>,
        now: Now,
        (pool, batches, inbox): (&'a Pool, &'a Batches, &'a Inbox),
    ) -> Pacing<'a, S> {
        Pacing {
            cx,
            now,
            mempool: pool.mempool(),
            batches: batches.store(),
            inbox,
            undecided: &self.undecided,
        }
    }

    /// Returns the pending turn with its payload, once a block is due.
    pub(crate) fn propose<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        mut sources: Sources<'_>,
        progress: Progress,
    ) -> Option<(Turn, Draft)> {
        // Decided blocks that wait for a batch count as unsealed too, which bounds their number.
        let decided = sources.batches.decided().back().map_or(0, |block| block.header.height);
        let awaits_seals =
            decided.max(cx.ledger.tip().height).saturating_sub(progress.sealed) >= MAX_UNSEALED;
        // In a stalled group, peers may need this block to decide, execute and seal its ancestors.
        let turn = self.turn.take_if(|turn| !awaits_seals || (turn.at_once && progress.is_stalled))?;
        match self.draft_if_due(cx, step.now, &mut sources, &turn, progress) {
            Ok(draft) if awaits_seals => Some((turn, Draft { payload: Payload::default(), ..draft })),
            Ok(draft) => Some((turn, draft)),
            Err(delay) => {
                step.effects.timers.push((Timer::Propose, delay));
                self.turn = Some(turn);
                None
            }
        }
    }

    /// Drafts the turn's block, or returns the delay before trying again.
    fn draft_if_due<S: Store>(
        &mut self,
        cx: &Context<S>,
        now: Now,
        sources: &mut Sources<'_>,
        turn: &Turn,
        progress: Progress,
    ) -> Result<Draft, Duration> {
        let mut scan_from = self.scan_from;
        let pacing = self.pacing(cx, now, (sources.pool, sources.batches, sources.inbox));
        let delay = pacing.delay(turn, &mut scan_from, progress);
        self.scan_from = scan_from;
        if let Some(delay) = delay.or_else(|| self.throttle.pause_left(now, turn)) {
            return Err(delay);
        }
        let (draft, oversized) = draft::draft(cx, now, sources, turn, &self.undecided, &self.throttle);
        // Split batches that fit no block into individual mempool transactions.
        for (digest, origin) in oversized {
            let latest = cx.latest_expiry(now);
            for tx in sources.batches.dissolve(&digest) {
                sources.pool.offer(cx, latest, origin, &tx);
                sources.pool.set_batched(&tx.id(), false);
            }
            self.scan_from = 0;
        }
        // Pause instead of proposing a block that the throttle left empty.
        let pacing = self.pacing(cx, now, (sources.pool, sources.batches, sources.inbox));
        let is_empty = draft.payload.batches.is_empty() && draft.payload.envelopes.is_empty();
        let pauses = is_empty
            && !turn.at_once
            && self.throttle.is_active(sources.pool.mempool(), &self.undecided, draft.time_ms)
            && !pacing.has_unhandled_deadline();
        if pauses && let Some(pause) = self.throttle.pause(now, pacing.time_before_timeout(turn)) {
            return Err(pause);
        }
        Ok(draft)
    }

    /// Sets `Timer::Due` for the next deadline, once per deadline.
    pub(crate) fn set_due_timer<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &Pool) {
        let due_ms = pacing::next_deadline_ms(&cx.ledger, pool.mempool());
        if due_ms != self.due_timer
            && let Some(wait_ms @ 1..) = due_ms.and_then(|due_ms| due_ms.checked_sub(cx.clock_ms(step.now)))
        {
            step.effects.timers.push((Timer::Due, Duration::from_millis(wait_ms.min(60_000))));
            self.due_timer = due_ms;
        }
    }

    /// Keeps `Timer::Remind` running while a BFT leader has something to propose.
    pub(crate) fn set_reminder<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &Pool,
        batches: &Batches,
    ) {
        if cx.members.is_bft() && (pool.mempool().has_unparked() || batches.store().ready().next().is_some())
        {
            self.reminder.set_timer(cx, step);
        }
    }

    pub(crate) fn remind<S>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        leader: Option<NodeId>,
        pool: &Pool,
        batches: &Batches,
    ) {
        self.reminder.on_timer(cx, step, leader, (pool, batches.store(), &self.undecided));
    }

    pub(crate) fn on_due_timer(&mut self) {
        self.due_timer = None;
    }
}
