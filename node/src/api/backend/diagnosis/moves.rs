//! The progress of slot moves, and of shards that are added or drained.

use super::Diagnosis;
use witan_ledger::Directory;
use witan_ledger::moves::{MoveRecord, MoveStage, Phase, Role, Sender, Transfer};
use witan_ledger::shards::{Rebalancer, ShardRecord, ShardStage};
use witan_rpc::view::{MoveList, MoveState, MoveView, RebalancerView, ShardChange, ShardState, SlotRange};
use witan_types::GroupId;

/// The number of finished moves that are listed.
const MAX_FINISHED: usize = 20;
/// A target that acknowledges nothing for this long counts as an obstacle. Milliseconds.
const SILENT_AFTER_MS: u64 = 5_000;
const RESTORE: &str = "Run `witan explain` for the cause, then restart its members or recover it";
const DIAGNOSE: &str =
    "It has a quorum but may be overloaded, or its channel may be broken: run `witan explain` on its members";

impl Diagnosis {
    pub(crate) fn read_moves(&self) -> MoveList {
        let directory = self.ledgers.directory();
        let finished = directory.moves().rev().filter(|record| !record.stage.is_active()).take(MAX_FINISHED);
        let mut items: Vec<MoveView> =
            finished.chain(directory.active_moves()).map(|it| self.move_view(it)).collect();
        items.sort_by_key(|item| item.id);
        let rebalancer = |Rebalancer { account, max_slots, interval_seconds, next_ms }| RebalancerView {
            account,
            max_slots,
            interval_seconds,
            next_at_ms: next_ms,
        };
        MoveList {
            map_version: directory.map_version(),
            items,
            shards: directory.shard_records().filter_map(|it| self.shard_change(&directory, it)).collect(),
            next_group: directory.next_group(),
            rebalancer: directory.rebalancer().map(rebalancer),
        }
    }

    /// Whether this node cannot reach a quorum of a group's members.
    fn misses_quorum(&self, group: GroupId) -> bool {
        self.ledgers
            .shared
            .view(group)
            .map_or_else(|| !self.ledgers.remote.reaches_quorum(group), |view| !view.status.has_quorum)
    }

    fn shard_change(&self, directory: &Directory, record: &ShardRecord) -> Option<ShardChange> {
        let group = record.group;
        let (stage, awaited) = match &record.stage {
            ShardStage::Active => return None,
            ShardStage::Starting => (ShardState::Starting, vec![group]),
            ShardStage::Draining => (ShardState::Draining, Vec::new()),
            ShardStage::Leaving(others) => (ShardState::Leaving, [&[group], others.0.as_slice()].concat()),
            ShardStage::Retired => (ShardState::Retired, Vec::new()),
        };
        let is_idle =
            stage == ShardState::Draining && directory.active_moves().all(|it| it.plan.source != group);
        let obstacle = match awaited.into_iter().find(|it| self.misses_quorum(*it)) {
            Some(down) => Some(format!("Shard {down} has no quorum. {RESTORE}.")),
            None => is_idle
                .then(|| format!("It has slots that are not moving. Run `witan shard drain {group}` again.")),
        };
        Some(ShardChange { group, stage, obstacle })
    }

    fn move_view(&self, MoveRecord { plan, stage, .. }: &MoveRecord) -> MoveView {
        let transfer = self.ledgers.stores.find(plan.source, |store| Transfer::read(store, plan.id));
        let sender = match transfer {
            Some(Transfer { role: Role::Sending(sender), .. }) if stage.is_active() => Some(sender),
            _ => None,
        };
        let copied = sender.as_ref().filter(|sender| sender.cursor.is_none() && *stage == MoveStage::Copying);
        let (state, drain_at_ms) = match (stage, copied.map(|sender| sender.phase)) {
            (_, Some(Phase::Serving { until_ms })) => (MoveState::Waiting, Some(until_ms)),
            (_, Some(Phase::Draining { .. })) => (MoveState::Draining, None),
            (_, Some(Phase::Frozen { .. })) => (MoveState::Frozen, None),
            (MoveStage::Planned, None) => (MoveState::Planned, None),
            (MoveStage::Copying, None) => (MoveState::Copying, None),
            (MoveStage::Cleaning, None) => (MoveState::Cleaning, None),
            (MoveStage::Done, None) => (MoveState::Done, None),
            (MoveStage::Cancelling, None) => (MoveState::Cancelling, None),
            (MoveStage::Cancelled, None) => (MoveState::Cancelled, None),
        };
        let view = MoveView {
            id: plan.id,
            source: plan.source,
            target: plan.target,
            slots: plan.slots.ranges().into_iter().map(|(first, last)| SlotRange { first, last }).collect(),
            stage: state,
            sent_entries: sender.as_ref().map(|sender| sender.sent),
            drain_at_ms,
            obstacle: None,
        };
        MoveView { obstacle: self.obstacle(&view, sender.as_ref()), ..view }
    }

    fn obstacle(
        &self,
        MoveView { id, source, target, stage, .. }: &MoveView,
        sender: Option<&Sender>,
    ) -> Option<String> {
        let now_ms = self.ledgers.shared.clock.wall_ms();
        let patience_ms = self.ledgers.genesis.parameters.scale_ms(SILENT_AFTER_MS);
        let is_silent = sender
            .is_some_and(|it| it.in_flight > 0 && it.awaited_since_ms.saturating_add(patience_ms) < now_ms);
        let cancel = format!("`witan shard cancel {id}` ends the move");
        Some(match stage {
            MoveState::Done | MoveState::Cancelled => return None,
            _ if self.misses_quorum(*source) => {
                format!("The source, shard {source}, has no quorum. {RESTORE}.")
            }
            MoveState::Cleaning => return None,
            MoveState::Frozen if self.misses_quorum(*target) => format!(
                "The target, shard {target}, has no quorum, and nobody can write to the slots until it answers. {RESTORE}."
            ),
            MoveState::Cancelling if self.misses_quorum(*target) => {
                format!(
                    "The target, shard {target}, has no quorum, so the slots cannot move again yet. {RESTORE}."
                )
            }
            _ if self.misses_quorum(*target) || is_silent => {
                // A recovery would not help a shard that is only slow.
                let fix = if self.misses_quorum(*target) { RESTORE } else { DIAGNOSE };
                format!(
                    "The target, shard {target}, does not answer; shard {source} serves the slots. {fix}; {cancel}."
                )
            }
            _ if sender?.failed_drains >= 2 => format!(
                "Undecided transactions hold the slots. `witan shard locks --group {source}` lists them; {cancel}."
            ),
            _ => return None,
        })
    }
}
