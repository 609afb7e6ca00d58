//! The recoveries of each group: the rules for the next one, the blocks that they dropped, and their generations.

use super::Directory;
use crate::model::configuration::EpochRecord;
use crate::model::rules::Rule;
use crate::tables::recovery::{ImposedEpoch, RecoveryRecord};
use std::fmt::Debug;
use std::ops::Bound;
use std::sync::Arc;
use witan_types::generation::MAX_RECOVERY_EPOCH;
use witan_types::{BlockId, Epoch, GroupId, Header, Height, Outcome, Recovery, generation};

/// The epoch numbers that a recovery of the root group may skip before protocol version 6. An imposed epoch of that
/// group leaves no trace in the state unless it gets a block.
const MAX_SKIPPED_EPOCHS: u64 = 64;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Recovered {
    record: Arc<RecoveryRecord>,
    generation: u32,
}

impl Recovered {
    fn recovery(&self) -> &Recovery {
        &self.record.certificate.recovery
    }

    fn imposed(&self) -> ImposedEpoch {
        ImposedEpoch { record: RecoveryRecord::clone(&self.record), generation: self.generation }
    }
}

impl Directory {
    pub(super) fn set_recovery(&mut self, ImposedEpoch { record, generation }: ImposedEpoch) {
        let key = (record.certificate.recovery.group, record.certificate.recovery.epoch);
        self.recoveries.insert(key, Recovered { record: Arc::new(record), generation });
    }

    fn recovered_after(&self, id: GroupId, epoch: Epoch) -> impl DoubleEndedIterator<Item = &Recovered> {
        let later = (Bound::Excluded((id, epoch)), Bound::Included((id, Epoch(u64::MAX))));
        self.recoveries.range(later).map(|(_, it)| it)
    }

    /// The epochs after `epoch` that operators imposed on a group, in ascending order.
    pub fn recoveries(&self, id: GroupId, epoch: Epoch) -> impl Iterator<Item = &Arc<RecoveryRecord>> {
        self.recovered_after(id, epoch).map(|it| &it.record)
    }

    /// Copies of [`Directory::recoveries`], each with its generation.
    pub fn imposed_after(&self, id: GroupId, epoch: Epoch) -> impl Iterator<Item = ImposedEpoch> {
        self.recovered_after(id, epoch).map(Recovered::imposed)
    }

    /// The recovery that starts this epoch, if there is one.
    pub fn imposed(&self, id: GroupId, epoch: Epoch) -> Option<ImposedEpoch> {
        self.recoveries.get(&(id, epoch)).map(Recovered::imposed)
    }

    /// Whether a group's chain continues from a recovery's base, if the records tell. A later recovery replaces one that
    /// got no block.
    fn took_effect(&self, recovered: &Recovered) -> Option<bool> {
        let &Recovery { group, epoch, height, block_id, .. } = recovered.recovery();
        if recovered.generation > 0 || group == GroupId::ROOT {
            let (_, before) = self.groups.get(&group)?.epochs.range(..epoch).next_back()?;
            return before.record.closed.map(|last| last == (height, block_id));
        }
        // Without a generation, the epoch before is closed in advance. But only an epoch with a block ends regularly.
        let next = self.epoch(group, Epoch(epoch.0.checked_add(1)?))?;
        (!self.recoveries.contains_key(&(group, next.epoch))).then_some(true)
    }

    /// The recoveries that follow a shard's epoch in a row, if the first two have no generation.
    fn series_after(&self, id: GroupId, epoch: Epoch) -> Option<Vec<&Recovered>> {
        let later = self.epochs_from(id, Epoch(epoch.0.checked_add(1)?));
        let series: Vec<&Recovered> = later.map_while(|it| self.recoveries.get(&(id, it.epoch))).collect();
        (id != GroupId::ROOT && series.get(1)?.generation == 0).then_some(series)
    }

    /// The lowest block at which an epoch can have ended, if its record [may be wrong](Directory::effective_recovery).
    pub fn earliest_end(&self, id: GroupId, epoch: Epoch) -> Option<(Height, BlockId)> {
        let series = self.series_after(id, epoch)?;
        let base = |it: &&Recovered| (it.recovery().height, it.recovery().block_id);
        // Any other end was reported by the shard itself.
        self.epoch(id, epoch)?.record.closed.filter(|stated| Some(*stated) == series.first().map(base))?;
        series.iter().rev().map(base).min_by_key(|(height, _)| *height)
    }

    /// The [earliest end](Directory::earliest_end) of a block's epoch, if the block is above it. Its seal then does not show
    /// that it was kept.
    pub fn in_doubt_above(&self, header: &Header) -> Option<Height> {
        self.earliest_end(header.group, header.epoch).map(|(end, _)| end).filter(|end| header.height > *end)
    }

    /// The bases of a group's recoveries that no other recovery can have replaced.
    pub fn kept_bases(&self, id: GroupId) -> impl Iterator<Item = BlockId> {
        let before =
            self.recovered_after(id, Epoch(0)).map(|it| Epoch(it.recovery().epoch.0.saturating_sub(1)));
        before.filter_map(move |epoch| self.cut_by(id, epoch)).map(|it| it.block_id)
    }

    /// The recovery from which a shard's chain continues after `epoch`, if several without a generation follow it in a row.
    /// The epoch's record then states the first one's base as its end, even if that recovery was replaced.
    ///
    /// The root group's state does not show which of them got blocks. `base_epoch` supplies the epoch of a recovery's base
    /// block. If it does not know one that matters, that recovery is the error.
    pub fn effective_recovery(
        &self,
        id: GroupId,
        epoch: Epoch,
        base_epoch: impl Fn(&Recovery) -> Option<Epoch>,
    ) -> Option<Result<&Recovery, &Recovery>> {
        let series = self.series_after(id, epoch)?;
        let mut effective = series.last()?.recovery();
        for earlier in series.iter().rev().map(|it| it.recovery()) {
            if earlier.height < effective.height {
                match base_epoch(effective) {
                    None => return Some(Err(effective)),
                    Some(found) if found == earlier.epoch => effective = earlier,
                    Some(_) => {}
                }
            }
        }
        Some(Ok(effective))
    }

    /// The last block of a closed epoch: the base of its [effective recovery](Directory::effective_recovery), if it has
    /// one. `None` if the epoch is open, or if `base_epoch` knows too little.
    pub fn epoch_end(
        &self,
        record: &EpochRecord,
        base_epoch: impl Fn(&Recovery) -> Option<Epoch>,
    ) -> Option<(Height, BlockId)> {
        if record.closed.is_none() || self.earliest_end(record.group, record.epoch).is_none() {
            return record.closed;
        }
        let recovery = self.effective_recovery(record.group, record.epoch, base_epoch)?.ok()?;
        Some((recovery.height, recovery.block_id))
    }

    /// The recovery after whose base no block of this epoch counts.
    pub(crate) fn cut_by(&self, id: GroupId, epoch: Epoch) -> Option<&Recovery> {
        let latest = self.recovered_after(id, epoch).next_back();
        let first = self.recovered_after(id, epoch).find(|it| self.took_effect(it) == Some(true));
        first.into_iter().chain(latest).map(Recovered::recovery).min_by_key(|recovery| recovery.height)
    }

    /// The height above which later recoveries have dropped the blocks of an epoch, or `None` if there is none.
    pub fn last_kept(&self, id: GroupId, epoch: Epoch) -> Option<Height> {
        self.cut_by(id, epoch).map(|recovery| recovery.height)
    }

    /// Whether a recovery has dropped a block, its whole epoch, or its shard, whose number another has taken.
    pub fn is_dropped(&self, outcome: &Outcome) -> bool {
        let Outcome { group, epoch, height, .. } = *outcome;
        if epoch < self.first_epoch(group) {
            // Both shards have the same base block.
            return height > 0;
        }
        self.last_kept(group, epoch).is_some_and(|last| height > last || self.epoch(group, epoch).is_none())
    }

    /// The generation of a group's latest epoch.
    pub fn generation(&self, id: GroupId) -> u32 {
        self.generation_of(id, Epoch(u64::MAX))
    }

    /// The generation of an epoch's blocks. An added shard starts in the root group's generation of that time, which
    /// tells it from a lost shard with the same number.
    pub fn generation_of(&self, id: GroupId, epoch: Epoch) -> u32 {
        let latest =
            |id: GroupId, epoch: Epoch| self.recoveries.range((id, Epoch(0))..=(id, epoch)).next_back();
        let inherited = || latest(GroupId::ROOT, self.shard(id)?.added_in()?);
        latest(id, epoch).or_else(inherited).map_or(0, |(_, it)| it.generation)
    }

    /// The generations of a group's chain in ascending order, each with its first height. The first starts at 0.
    pub fn generations(&self, id: GroupId) -> Vec<(u32, Height)> {
        let mut starts = vec![(self.generation_of(id, Epoch(0)), 0)];
        for recovered in self.recovered_after(id, Epoch(0)) {
            if recovered.generation > 0 && self.took_effect(recovered) != Some(false) {
                let first = recovered.recovery().height.saturating_add(1);
                starts.retain(|(_, start)| *start < first);
                starts.push((recovered.generation, first));
            }
        }
        starts
    }

    /// The generation of a group's block at a height, which need not exist yet.
    pub fn generation_at(&self, id: GroupId, height: Height) -> u32 {
        self.generations(id).into_iter().rfind(|(_, first)| *first <= height).map_or(0, |(it, _)| it)
    }

    /// Whether a primary-backup member with this tip may ask for a new view. A recovery of the root group may have dropped
    /// a view that went on without it. Only a later block, or the shard's own recovery, shows that it is current.
    pub fn may_fail_over(&self, tip: &Header) -> bool {
        self.generation(tip.group).max(generation::at(tip.time_ms)) >= self.generation(GroupId::ROOT)
    }

    /// The highest generation of any group.
    pub fn newest_generation(&self) -> u32 {
        self.recoveries.values().map(|it| it.generation).max().unwrap_or(0)
    }

    /// The lowest generation for a group's next recovery. The root group's exceeds all generations and move IDs, so that
    /// the shards can share it. A shard's exceeds only its own.
    pub fn min_generation(&self, id: GroupId) -> u32 {
        let (is_root, newest) = (id == GroupId::ROOT, self.newest_generation());
        let last_move = self.moves().rfind(|it| is_root || it.plan.involves(id)).map_or(0, |it| it.plan.id);
        let used = if is_root { newest } else { self.generation(id) };
        used.max(last_move).saturating_add(1).max(newest)
    }

    /// Checks a recovery's epoch, generation and engine. The roster checks its members.
    ///
    /// # Errors
    /// The rule that it breaks, as a sentence for users.
    pub fn check_recovery(&self, recovery: &Recovery, generation: u32) -> Result<(), String> {
        let &Recovery { group, epoch, engine, .. } = recovery;
        let latest = self.group(group).map_or(0, |entry| entry.epoch.0);
        let (protocol, highest) = if generation > 0 {
            (self.roster.protocol.max(Rule::Generations.since()), MAX_RECOVERY_EPOCH.0)
        } else {
            let skips = if group == GroupId::ROOT { MAX_SKIPPED_EPOCHS } else { 0 };
            (self.roster.protocol, latest.saturating_add(1 + skips))
        };
        let lowest = self.min_generation(group);
        if Rule::Generations.applies_in(protocol) && generation == 0 {
            Err(format!(
                "under protocol version {protocol} a recovery needs a generation: plan it with a newer release"
            ))
        } else if generation > 0 && generation < lowest {
            Err(format!(
                "group {group} needs generation {lowest} or later, not {generation}: make a new plan"
            ))
        } else if epoch.0 <= latest {
            Err(format!("epoch {epoch} does not follow the latest epoch, {latest}"))
        } else if epoch.0 > highest {
            Err(format!("epoch {epoch} is above {highest}, the highest that this recovery may start"))
        } else if engine.protocol() > protocol {
            // The recovery of the root group does not pass the protocol check of transactions.
            Err(format!("{engine} needs protocol version {}", engine.protocol()))
        } else {
            Ok(())
        }
    }
}
