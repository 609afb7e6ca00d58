//! The slot moves that the operators of a run approve, and the resubmissions that probe replay protection across them.

use crate::checkers::{CheckResult, Promise, ensure};
use crate::random::Random;
use crate::report::MoveCounts;
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::world::World;
use std::collections::VecDeque;
use witan_ledger::moves::MoveStage;
use witan_ledger::records::Record;
use witan_ledger::shards::ShardStage;
use witan_ledger::{BlockCommit, Directory, SLOTS};
use witan_types::{Action, GroupId, IdentifiedTransaction, SlotAssignment};

/// The lifetime of client transactions, which is also the lead time of a move.
pub(crate) const LIFETIME_MS: u64 = 2_500;
/// The number of recent transactions from which clients resubmit.
const REMEMBERED: usize = 32;

/// The state of this workload.
#[derive(Debug, Default)]
pub(crate) struct MoveWorkload {
    recent: VecDeque<IdentifiedTransaction>,
    resubmitted: u64,
    /// The number of blocks that have advanced a move.
    steps: u64,
}

impl Scenario {
    pub(crate) fn is_crash_sweep(&self) -> bool {
        matches!(self.inner_plan(), Plan::CrashInMove { .. })
    }

    /// Draws a move or a cancellation. The root group may still refuse it, since it may have moved on.
    pub(crate) fn draw_move(&self, directory: &Directory, random: &mut Random) -> Option<Action> {
        let action = if self.is_crash_sweep() {
            let half = SlotAssignment { first: 0, last: SLOTS / 4, to: GroupId(2) };
            Action::MoveSlots { ranges: vec![half] }
        } else if random.chance(4) {
            let active: Vec<u32> = directory.active_moves().map(|record| record.plan.id).collect();
            Action::CancelMove { id: random.pick(&active)? }
        } else if self.awaits_retirement(directory) && random.chance(97) {
            return None;
        } else {
            let first = u16::try_from(random.below(SLOTS.into())).ok()?;
            let last = u16::try_from(u64::from(first) + random.below(1_500)).ok()?.min(SLOTS - 1);
            let may_undo_drain = self.reshards() && random.chance(5);
            let is_wanted =
                |it: &GroupId| may_undo_drain || directory.stage(*it) == Some(&ShardStage::Active);
            let to = random.pick(&directory.shards().filter(is_wanted).collect::<Vec<_>>())?;
            Action::MoveSlots { ranges: vec![SlotAssignment { first, last, to }] }
        };
        directory.check_moves(&action).is_ok().then_some(action)
    }
}

impl World {
    /// Remembers a new transaction, and often submits an earlier one again.
    pub(crate) fn resubmit_after(&mut self, transaction: IdentifiedTransaction) {
        if self.load.moves.recent.len() == REMEMBERED {
            self.load.moves.recent.pop_front();
        }
        self.load.moves.recent.push_back(transaction);
        let earlier = self.load.moves.recent.get(self.random.index(self.load.moves.recent.len())).cloned();
        if let Some(earlier) = earlier.filter(|_| self.random.chance(60)) {
            self.load.moves.resubmitted += 1;
            self.submit_to_owner(earlier);
        }
    }

    /// Counts a block that advances a move, and crashes the nodes if the plan says so.
    pub(crate) fn count_move_step(&mut self, commit: &BlockCommit) {
        let is_step = |key| matches!(Record::of(key), Some(Record::Transfer(_) | Record::Move(_)));
        if commit.changes.iter().any(|(key, _)| is_step(key)) {
            self.load.moves.steps += 1;
            if matches!(*self.scenario.inner_plan(), Plan::CrashInMove { step } if step == self.load.moves.steps)
            {
                self.queue.schedule_power_failure(&mut self.random);
            }
        }
    }

    pub(crate) fn move_counts(&self) -> MoveCounts {
        let count = |stage| self.directory.moves().filter(|record| record.stage == stage).count() as u64;
        let MoveWorkload { resubmitted, steps, .. } = self.load.moves;
        MoveCounts {
            done: count(MoveStage::Done),
            cancelled: count(MoveStage::Cancelled),
            resubmitted,
            steps,
            added_shards: self.scenario.added_shards(&self.directory).into(),
            retired_shards: self.directory.retired().count() as u64,
        }
    }

    pub(crate) fn check_moves_settled(&self) -> CheckResult {
        let active: Vec<_> = self.directory.active_moves().collect();
        ensure(Promise::Liveness, active.is_empty(), || format!("these moves have not finished: {active:?}"))
    }
}
