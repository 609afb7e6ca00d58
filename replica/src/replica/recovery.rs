//! A replica's way into an epoch that operators imposed, and off a branch that they abandoned.

use super::Replica;
use crate::context::Step;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_types::{Epoch, GroupId, Height, Recovery};

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// The recoveries that this replica has yet to pass, oldest first.
    fn pending_recoveries(&self) -> Vec<&Recovery> {
        let cx = self.pipeline.context();
        match cx.members.instance().group {
            GroupId::ROOT => self.pending_certificates().map(|it| &it.certificate.recovery).collect(),
            shard => {
                let listed = cx.directory.recoveries(shard, cx.members.instance().epoch);
                listed
                    .map(|record| &record.certificate.recovery)
                    .filter(|it| !self.came_too_late(it) && self.pipeline.is_replaced(it) != Ok(true))
                    .collect()
            }
        }
    }

    /// Whether the epoch before a shard's recovery went on past its base, and a later recovery has kept those blocks.
    fn came_too_late(&self, recovery: &Recovery) -> bool {
        let epochs = self.pipeline.context().directory.epochs(recovery.group);
        let before = epochs.rev().find(|record| record.epoch < recovery.epoch);
        before.and_then(|record| record.closed).is_some_and(|(last, _)| last > recovery.height)
    }

    /// Whether the running epoch was imposed, has no sealed block, and may have been replaced.
    fn has_entered_in_vain(&self) -> bool {
        let cx = self.pipeline.context();
        let (group, epoch) = (cx.members.instance().group, cx.members.instance().epoch);
        let mut listed = cx.directory.recoveries(group, Epoch(0)).map(|it| &it.certificate.recovery);
        self.is_entered_certificate_replaced()
            || listed.any(|it| {
                (it.epoch, it.height) == (epoch, self.pipeline.sealed())
                    && (self.came_too_late(it) || self.pipeline.is_replaced(it) != Ok(false))
            })
    }

    /// Whether a pending recovery discards a block that is sealed here.
    pub(super) fn contradicts(&self, recovery: &Recovery) -> bool {
        let (sealed, ledger) = (self.pipeline.sealed(), &self.pipeline.context().ledger);
        let is_other = || ledger.outcome(sealed).is_none_or(|it| it.block_id != recovery.block_id);
        sealed > recovery.height || (sealed == recovery.height && is_other())
    }

    /// The base of a shard's latest recovery, if this replica has reached its epoch number on another branch. Numbers
    /// repeat once the root group has been restored.
    pub(super) fn find_missed_recovery(&self) -> Option<Height> {
        let cx = self.pipeline.context();
        let (group, epoch) = (cx.members.instance().group, cx.members.instance().epoch);
        let record = cx.directory.recoveries(group, Epoch(0)).last()?;
        let recovery = &record.certificate.recovery;
        if recovery.epoch > epoch || !self.is_shard_recovered() {
            return None;
        }
        let first = cx.ledger.header(recovery.height.saturating_add(1));
        let is_other = recovery.epoch == epoch
            && (record.terms().logs != cx.members.terms().logs
                || recovery.height != cx.members.base().height);
        let is_older = self.pipeline.sealed() > recovery.height
            && cx.ledger.generation() < cx.directory.generation(group);
        (is_other || is_older || first.is_some_and(|it| it.epoch < recovery.epoch)).then_some(recovery.height)
    }

    /// Whether this is a shard whose latest recovery has a sealed block.
    fn is_shard_recovered(&self) -> bool {
        let cx = self.pipeline.context();
        let group = cx.members.instance().group;
        let latest = cx.directory.recoveries(group, Epoch(0)).last().filter(|_| group != GroupId::ROOT);
        latest.zip(cx.directory.record(group)).is_some_and(|(imposed, record)| {
            record.is_open || record.terms.epoch() > imposed.certificate.recovery.epoch
        })
    }

    /// Moves toward an imposed epoch: stops voting, drops the blocks above its base, fetches those up to it, and enters it.
    /// Returns whether the replica must not pass its tip by itself.
    pub(super) fn recover(&mut self, step: &mut Step) -> bool {
        let (pending, sealed) = (self.pending_recoveries(), self.pipeline.sealed());
        let last = pending.last().copied();
        // A pending recovery may keep a branch that an earlier one had left.
        let lost = self.boundary.missed.or(self.branches.lost.filter(|_| last.is_none()));
        if let Some(base) = last.filter(|it| self.contradicts(it)).map(|it| it.height).or(lost) {
            self.halt(sealed);
            self.pipeline.set_abandoned(Some(base));
            self.discard_shard(step, base);
            return true;
        }
        // A contradicted recovery may have come too late and been replaced. Only the last one's base can tell.
        let is_undecided = last.is_some_and(|last| sealed < last.height);
        let doubted = pending.iter().find(|it| is_undecided && self.contradicts(it)).map(|it| it.height);
        let possible = pending.into_iter().filter(|it| !self.contradicts(it));
        let due = possible.reduce(|due, later| if later.height <= due.height { later } else { due }).cloned();
        self.pipeline.set_abandoned(doubted.or(self.branches.lost));
        self.pipeline.resolve_recovery(due.as_ref());
        let Some(due) = due else {
            // A recovery of the root group has dropped the block that ordered this one.
            if self.pipeline.is_halted() {
                self.rewind(step, self.pipeline.context().ledger.tip().height);
            }
            return self.boundary.is_waiting_for_host;
        };
        self.halt(due.height);
        if doubted.is_some() && self.pipeline.is_stalled() {
            self.discard_shard(step, due.height);
        }
        self.boundary.is_waiting_for_host || self.approach(step, &due)
    }

    fn approach(&mut self, step: &mut Step, due: &Recovery) -> bool {
        let (cx, sealed) = (self.pipeline.context(), self.pipeline.sealed());
        let (tip, epoch) = (cx.ledger.tip().height, cx.members.instance().epoch);
        let is_in_empty_epoch = epoch != cx.ledger.tip().epoch && tip > 0;
        if tip > due.height || (tip == due.height && is_in_empty_epoch && epoch >= due.epoch) {
            self.rewind(step, due.height);
        } else if sealed < due.height && self.has_entered_in_vain() {
            self.rewind(step, sealed);
        } else if self.boundary.stable == due.height
            && self.is_final(due)
            && self.pipeline.is_replaced(due).is_ok()
        {
            let imposed = match due.group {
                GroupId::ROOT => self.certify(due),
                shard => cx.directory.imposed(shard, due.epoch),
            };
            match imposed {
                Some(imposed) => {
                    let terms = imposed.terms();
                    self.pipeline.impose(imposed);
                    self.enter_epoch(step, terms);
                }
                // A dropped block had changed the operators. The reopened replica votes again.
                None => self.rewind(step, due.height),
            }
        }
        tip >= due.height || self.boundary.is_waiting_for_host
    }

    /// A shard starts a generation only once the root group has sealed the order, which its own recovery could drop.
    fn is_final(&self, due: &Recovery) -> bool {
        due.group == GroupId::ROOT
            || Some(due.epoch) <= self.boundary.sealed_in_root
            || self.pipeline.context().directory.generation_of(due.group, due.epoch) == 0
    }

    fn halt(&mut self, height: Height) {
        (self.engine, self.startup) = (None, None);
        self.pipeline.halt_at(height);
    }

    /// Has the host reopen the replica without the blocks above `height`.
    pub(super) fn rewind(&mut self, step: &mut Step, height: Height) {
        self.halt(height);
        (step.effects.rewind, self.boundary.is_waiting_for_host) = (Some(height), true);
    }

    /// Has the host empty a shard's ledger, once the new branch exists and a peer offers it. Until then operators may
    /// still recover from this one. The root group's ledger is left to the operator, because it says whom to trust.
    fn discard_shard(&mut self, step: &mut Step, base: Height) {
        let peers = &self.pipeline.context().peers;
        let is_offered =
            peers.connected().any(|node| peers.heartbeat(&node).is_some_and(|it| it.sealed > base));
        if is_offered && self.is_shard_recovered() {
            (step.effects.discard, self.boundary.is_waiting_for_host) = (true, true);
        }
    }
}
