//! The effect of recoveries on reads: the generations of each chain, and stored blocks that are no longer part of it.

use super::Ledgers;
use witan_ledger::{Directory, EpochRecord, Store as _};
use witan_rpc::server::Lineage;
use witan_rpc::{Generation, RpcError, TxStatusView};
use witan_types::{BlockId, Epoch, GroupId, Header, Height, Recovery};

impl Ledgers {
    /// The epoch of the block that a recovery follows, if this node holds it.
    fn base_epoch(&self, recovery: &Recovery) -> Option<Epoch> {
        let outcome = self.stores.find(recovery.group, |store| store.outcome(recovery.height))?;
        (outcome.block_id == recovery.block_id).then_some(outcome.epoch)
    }

    /// The last block of a closed epoch, if this node can tell.
    pub(crate) fn epoch_end(&self, record: &EpochRecord) -> Option<(Height, BlockId)> {
        self.directory().epoch_end(record, |it| self.base_epoch(it))
    }

    /// Fails for a block that a verifier cannot tell from a discarded one.
    pub(crate) fn require_provable(&self, header: &Header) -> Result<(), RpcError> {
        let Some(end) = self.directory().in_doubt_above(header) else { return Ok(()) };
        let Header { group, epoch, height, .. } = header;
        Err(RpcError::not_found(format!(
            "proof for block {height} of group {group} (a replaced recovery ended epoch {epoch} at block {end} on record, so \
             its later blocks can be read and exported, but not proved)"
        )))
    }

    /// Withholds an outcome from a discarded block.
    pub(crate) fn if_kept(&self, status: TxStatusView) -> Result<TxStatusView, RpcError> {
        status.group.zip(status.height).map_or(Ok(()), |(group, height)| self.require_kept(group, height))?;
        Ok(status)
    }

    /// Fails if this node's block at `height` is one that a recovery discarded.
    pub(crate) fn require_kept(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        self.require_served(group)?;
        let directory = self.directory();
        if directory.recoveries(group, Epoch(0)).next().is_none() {
            return Ok(());
        }
        let outcome = self.stores.unguarded.inspect(group, |store| store.outcome(height)).flatten();
        if outcome.is_some_and(|outcome| directory.is_dropped(&outcome)) {
            // The replica is about to rewind the ledger, or to report it as abandoned.
            return Err(RpcError::FutureHeight {
                height: self.tips(group)?.sealed.min(height.saturating_sub(1)),
            });
        }
        Ok(())
    }

    /// Fails if this node has sealed blocks of the group, or of the root group, that a recovery discarded.
    pub(crate) fn require_served(&self, group: GroupId) -> Result<(), RpcError> {
        let group = if self.stores.topology.hosts(group) { group } else { GroupId::ROOT };
        if self.stores.verdicts().is_abandoned(group) {
            return Err(crate::remote::discarded(group));
        }
        Ok(())
    }
}

pub(crate) fn lineage(directory: &Directory, group: GroupId) -> Option<Lineage> {
    directory.record(group)?;
    let recoveries =
        |group: GroupId| directory.recoveries(group, Epoch(0)).map(|it| &it.certificate.recovery);
    let generation = |it: &Recovery| Generation::of(it, directory.generation_of(it.group, it.epoch));
    let fences = directory.founding(group).map(|(_, fences)| fences).unwrap_or_default();
    let added_in = fences.iter().find(|(id, _)| *id == GroupId::ROOT).map_or(Epoch(0), |(_, epoch)| *epoch);
    let before = recoveries(GroupId::ROOT).take_while(|it| it.epoch <= added_in).last();
    Some(Lineage {
        first: before.map(generation).unwrap_or_default(),
        recoveries: recoveries(group).map(|it| (it.height, generation(it))).collect(),
    })
}
