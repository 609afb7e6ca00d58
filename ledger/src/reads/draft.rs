//! A cut that is noted but not finished. It follows the later blocks, for conflicts and for the versions of its parts.

use super::cut::{Cut, CutPoint, Patch};
use super::{ShardState, Shards};
use crate::execute::{Footprint, PartEvent, PreparedPart};
use crate::model::faults::{Planted, PlantedFault};
use crate::model::records::Record;
use crate::model::slots::{SLOTS, slot_of_range};
use crate::store::BlockCommit;
use crate::tables::locks::{HeldLock, Mode};
use crate::tables::participant::ParticipantStage;
use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use witan_types::codec::encoded_length;
use witan_types::{GroupId, Height, Key, SignedTransaction, TxId};

/// The maximum size of the keys and transactions that a cut holds.
const MAX_PATCH_BYTES: usize = 16 * 1024 * 1024;

/// The reason for which the present blocks give no cut. Later ones may.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Obstacle {
    /// None of these shards serves one of the slots.
    Unserved,
    /// A shard has heard of a block that its sender's ledger here lacks.
    Lagging,
    /// None of these shards is the coordinator of a prepared write.
    NotHosted,
    /// The committed parts that wait for their participants are too large.
    TooLarge,
}

/// A cut at the blocks that were the latest when it was noted.
#[derive(Debug, Default)]
pub struct Draft {
    cut: Cut,
    /// The groups whose blocks determine the values: the owners, and the coordinators of writes prepared there.
    groups: BTreeSet<GroupId>,
    /// The prepared writes that were undecided, by coordinator.
    undecided: BTreeSet<(GroupId, TxId)>,
    /// The prepared writes that were decided or precommitted, by shard, until it has applied the decision.
    awaited: BTreeMap<(GroupId, TxId), Arc<PreparedPart>>,
    /// The blocks that the stores must hold, so that no later read at this node returns older values.
    needed: BTreeMap<GroupId, Height>,
    is_contended: bool,
    planted: Planted,
}

impl Draft {
    /// Notes a cut of some keys. The shards' blocks need not be consistent: [`Draft::observe`] reveals whether the
    /// values are.
    ///
    /// # Errors
    /// If these blocks give no cut.
    pub fn of_keys(keys: &BTreeSet<Key>, shards: &Shards<'_>) -> Result<Draft, Obstacle> {
        let mut draft = Draft::new(shards);
        for key in keys {
            let ignores_freeze = draft.planted.is(PlantedFault::ReadsFrozenSlots);
            let serves =
                |it: &ShardState<'_>| it.serves(key) || (ignores_freeze && it.state.ownership().owns(key));
            let (group, shard) = shards.iter().find(|(_, it)| serves(it)).ok_or(Obstacle::Unserved)?;
            draft.add_shard(*group, shard, true);
            draft.cut.owners.insert(key.clone(), *group);
            for lock in shard.locks_on(key) {
                draft.add_lock((*group, shard), &lock, shards)?;
            }
        }
        Ok(draft)
    }

    /// Notes a cut of the keys from `start` to before `end`, at blocks that are causally consistent.
    ///
    /// # Errors
    /// If these blocks give no cut.
    pub fn of_range(start: &Key, end: Option<&Key>, shards: &Shards<'_>) -> Result<Draft, Obstacle> {
        let mut draft = Draft::new(shards);
        let is_ahead = |one: &ShardState<'_>| shards.values().any(|other| one.is_ahead_of(other));
        if shards.values().any(is_ahead) && !draft.planted.is(PlantedFault::ScansIgnoreCausality) {
            return Err(Obstacle::Lagging);
        }
        let only = slot_of_range(start, end);
        let (wanted, mut served) = (only.map_or(0..SLOTS, |slot| slot..slot + 1), 0);
        for (group, shard) in shards.iter().filter(|(group, _)| **group != GroupId::ROOT) {
            served += wanted.clone().filter(|slot| shard.state.ownership().owns_slot(*slot)).count();
            draft.add_shard(*group, shard, shard.has_slots());
        }
        // A subscription takes the shards that a scan omits to be empty.
        let is_owned = |slot| shards.values().any(|it| it.state.ownership().owns_slot(slot));
        let is_whole = only.is_none() || (0..SLOTS).all(is_owned);
        // Without a frozen source, consistent blocks give no slot two owners.
        if !is_whole || served != wanted.len() || shards.values().any(|it| it.has_frozen(only)) {
            return Err(Obstacle::Unserved);
        }
        let range =
            (Bound::Included(start), end.map_or(Bound::Unbounded, |end| Bound::Excluded(end.max(start))));
        for (group, shard) in shards {
            for lock in shard.locks_in(range) {
                draft.add_lock((*group, shard), &lock, shards)?;
                if shard.state.expiries().has_expired(lock.key, shard.point.time_ms) {
                    draft.add_patch((*group, shard), &lock)?;
                }
            }
        }
        Ok(draft)
    }

    fn new(shards: &Shards<'_>) -> Draft {
        let planted = shards.values().next().map(|it| it.state.group().planted).unwrap_or_default();
        Draft { planted, ..Draft::default() }
    }

    fn add_shard(&mut self, group: GroupId, shard: &ShardState<'_>, has_keys: bool) {
        self.cut.points.insert(group, shard.point);
        self.needed.insert(group, shard.point.height);
        self.groups.extend(has_keys.then_some(group));
    }

    /// Notes a lock, if it is that of a write that another group may decide.
    fn add_lock(
        &mut self,
        (group, shard): (GroupId, &ShardState<'_>),
        lock: &HeldLock<'_>,
        shards: &Shards<'_>,
    ) -> Result<(), Obstacle> {
        let id = lock.holder.id;
        self.is_contended |= lock.mode != Mode::Read;
        if lock.mode == Mode::Read {
            return Ok(());
        } else if let Some(own) = shard.state.coordinator().get(&id).filter(|_| !shard.is_deciding(&id)) {
            return self.await_part((group, shard), lock, &own.transaction);
        }
        let Some(record) = shard.state.participant().get(&id) else { return Ok(()) };
        let ParticipantStage::Prepared { transaction, .. } = &record.stage else { return Ok(()) };
        // A coordinator that has sent the prepare and no longer lists the transaction has decided it.
        let coordinator = shards.get(&record.coordinator).ok_or(Obstacle::NotHosted)?;
        if shard.is_ahead_of(coordinator) {
            return Err(Obstacle::Lagging);
        }
        if !self.planted.is(PlantedFault::ReadsIgnoreCoordinators) {
            self.groups.insert(record.coordinator);
        }
        if coordinator.is_deciding(&id) {
            self.undecided.insert((record.coordinator, id));
            return Ok(());
        } else if self.planted.is(PlantedFault::ReadsCompleteNothing) {
            return Ok(());
        }
        self.await_part((group, shard), lock, transaction)
    }

    fn await_part(
        &mut self,
        (group, shard): (GroupId, &ShardState<'_>),
        lock: &HeldLock<'_>,
        transaction: &SignedTransaction,
    ) -> Result<(), Obstacle> {
        let id = lock.holder.id;
        if let Slot::Vacant(slot) = self.awaited.entry((group, id)) {
            let effects = shard.state.effects().get(&id).cloned().unwrap_or_default();
            self.cut.patches.bytes += transaction.size() + encoded_length(&effects.0);
            slot.insert(Arc::new(PreparedPart { transaction: transaction.transaction.clone(), effects }));
        }
        self.add_patch((group, shard), lock)
    }

    fn add_patch(
        &mut self,
        (group, shard): (GroupId, &ShardState<'_>),
        lock: &HeldLock<'_>,
    ) -> Result<(), Obstacle> {
        let patches = &mut self.cut.patches;
        if !patches.contains(lock.key) {
            let version = |_| shard.entries.entry(lock.key).map(|it| it.version).unwrap_or_default();
            let expected =
                lock.mode.delta().filter(|_| !self.planted.is(PlantedFault::ReadsIgnoreReordering));
            patches.keys.insert(lock.key.clone(), Patch::new(group, expected.map(version)));
            patches.bytes += lock.key.0.len();
        }
        if patches.bytes > MAX_PATCH_BYTES { Err(Obstacle::TooLarge) } else { Ok(()) }
    }

    /// The groups whose blocks determine the values.
    pub fn groups(&self) -> &BTreeSet<GroupId> {
        &self.groups
    }

    /// Whether an undecided or unapplied write held one of the keys.
    pub fn is_contended(&self) -> bool {
        self.is_contended
    }

    /// Follows a later block of any shard; each shard's must come in order. Returns whether the block may have changed the
    /// committed value of a listed key.
    pub fn observe(&mut self, commit: &BlockCommit, footprint: &Footprint) -> bool {
        let (group, header) = (commit.outcome.group, &commit.block.header);
        let point =
            CutPoint { height: header.height, block_id: commit.outcome.block_id, time_ms: header.time_ms };
        for event in &footprint.parts {
            let PartEvent::Released { id, writes } = event else { continue };
            let Some(part) = self.awaited.remove(&(group, *id)) else { continue };
            self.needed.insert(group, header.height);
            for write in writes {
                let patch = self.cut.patches.keys.get_mut(&write.key);
                patch.into_iter().for_each(|patch| patch.push(&part, write, point));
            }
        }
        !self.cut.owners.is_empty() && self.groups.contains(&group) && self.conflicts_with(commit, footprint)
    }

    fn conflicts_with(&self, commit: &BlockCommit, footprint: &Footprint) -> bool {
        let (group, planted) = (commit.outcome.group, self.planted);
        let changes = |key: &Key| commit.changes.binary_search_by_key(&key, |(changed, _)| changed).is_ok();
        let is_read = |key: &Key| self.cut.owners.get(key) == Some(&group);
        let writes = || self.cut.owners.keys().any(|key| is_read(key) && changes(key));
        let prepares =
            |event: &PartEvent| matches!(event, PartEvent::Prepared { writes } if writes.iter().any(is_read));
        let precommits = |event: &PartEvent| {
            matches!(event, PartEvent::Precommitted { id, writes }
                if self.undecided.contains(&(group, *id)) || writes.iter().any(is_read))
        };
        let commits = || {
            let mut applied = commit.receipts.iter().filter(|it| it.outcome.reason().is_none());
            !self.undecided.is_empty() && applied.any(|it| self.undecided.contains(&(group, it.id)))
        };
        (!planted.is(PlantedFault::ReadsIgnoreWrites) && writes())
            || (!planted.is(PlantedFault::ReadsIgnorePrepares) && footprint.parts.iter().any(prepares))
            || commits()
            || (!planted.is(PlantedFault::ReadsIgnorePrecommits) && footprint.parts.iter().any(precommits))
            || (!planted.is(PlantedFault::ReadsFrozenSlots) && changes(&Record::Markers.key()))
    }

    /// Whether a key's value in the cut was never stored, because a later add was applied before one of the cut.
    pub fn is_reordered(&self) -> bool {
        self.cut.patches.keys.values().any(Patch::is_reordered)
    }

    /// Whether the participants have applied all parts, and the stores hold those blocks.
    pub fn is_complete(&self, shards: &Shards<'_>) -> bool {
        let is_flushed = |(group, height): (&GroupId, &Height)| {
            shards.get(group).is_some_and(|it| it.flushed >= Some(*height))
        };
        self.awaited.is_empty() && self.needed.iter().all(is_flushed)
    }

    /// Finishes a complete draft. `clock_ms` is the reader's time.
    pub fn finish(self, clock_ms: u64) -> Cut {
        let time_ms = self.cut.points.values().map(|it| it.time_ms).fold(clock_ms, u64::max);
        Cut {
            time_ms: if self.planted.is(PlantedFault::ReadsIgnoreExpiry) { 0 } else { time_ms },
            ..self.cut
        }
    }
}
