//! The versions and expiries in the receipt of a cross-shard transaction.
//!
//! A participant reports its reads when it votes, and writes in a later block. A get of a key that the transaction has
//! written therefore has a stamp that the key never gets. A receipt does not say which keys were written, so every read
//! at a participant is provisional until the transaction or the participant's ledger confirms or corrects it.

use super::{Executed, Tracker};
use crate::remote::message::Stamp;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use witan_ledger::execute::keys;
use witan_ledger::moves::MoveRecord;
use witan_ledger::records::reading::{self, Step};
use witan_ledger::{Store as _, Version, slot_of};
use witan_rpc::parameter::At;
use witan_rpc::view::{ReadView, TxStatusView};
use witan_types::contract::{descriptor_key, descriptor_key_of, result_owner};
use witan_types::{GroupId, Height, Key, Op, Transaction, TxId};

impl Tracker {
    /// Flags the reads that a participant may have made. This node's slot map can lag behind a remote coordinator, so
    /// all reads in such a receipt are flagged.
    pub(crate) fn flag_provisional(&self, reads: &mut [ReadView], executed: &Executed) {
        if reads.is_empty() || executed.receipt.participants.is_empty() {
            return;
        }
        let decided_at = self.ledgers.point(executed.group, At::Height(executed.height)).ok();
        for read in reads.iter_mut().filter(|read| read.value.is_some() && result_owner(&read.key).is_none())
        {
            let is_coordinators =
                decided_at.is_some_and(|at| self.ledgers.holds(at, slot_of(&Key(read.key.to_vec()))));
            read.provisional = (!is_coordinators).then_some(true);
        }
    }

    fn may_have_served(&self, group: GroupId, read: &ReadView) -> bool {
        let (directory, slot) = (self.ledgers.directory(), slot_of(&Key(read.key.to_vec())));
        let is_gain = |it: &MoveRecord| it.plan.target == group && it.plan.slots.contains(slot);
        directory.first_slots().owner_of_slot(slot) == group || directory.moves().any(is_gain)
    }

    /// Confirms or corrects provisional reads from the hosted ledgers.
    pub(crate) fn confirm_reads_here(&self, status: &mut TxStatusView) {
        for group in status.phases.iter().map(|phase| phase.group) {
            let reads = status.result.iter_mut().flat_map(|result| &mut result.reads);
            let open = reads.filter(|read| read.provisional.is_some()).collect::<Vec<_>>();
            let stamps = self.final_stamps(group, &status.tx_id, &stamps_of(&open));
            correct(open, stamps);
        }
    }

    /// Confirms or corrects provisional reads, and asks remote groups once the transaction is applied.
    pub(crate) async fn confirm_reads(&self, status: &mut TxStatusView) {
        self.confirm_reads_here(status);
        let (true, Some(result)) = (status.applied, &mut status.result) else { return };
        for phase in &status.phases {
            let mut open: Vec<&mut ReadView> = result.reads.iter_mut().collect();
            open.retain(|read| read.provisional.is_some() && self.may_have_served(phase.group, read));
            if !open.is_empty() && self.ledgers.remote.has(phase.group) {
                let stamps = self.ledgers.remote.stamps(phase.group, status.tx_id, &stamps_of(&open)).await;
                correct(open, stamps);
            }
        }
    }

    /// Moves the flags of a proved status into its proof, since verifiers require a result that equals the receipt.
    pub(crate) fn flag_in_proof(&self, mut status: TxStatusView) -> TxStatusView {
        let mut confirmed = status.clone();
        self.confirm_reads_here(&mut confirmed);
        if let (Some(sealed), Some(confirmed), Some(proof)) =
            (&mut status.result, confirmed.result, &mut status.proof)
        {
            for (index, (read, confirmed)) in (0..).zip(sealed.reads.iter_mut().zip(confirmed.reads)) {
                read.provisional = None;
                if *read != confirmed {
                    proof.provisional_reads.push(index);
                }
            }
        }
        status
    }

    /// The final stamp of each read that a hosted group's ledger can confirm.
    pub(crate) fn final_stamps(
        &self,
        group: GroupId,
        id: &TxId,
        reads: &[(Key, Stamp)],
    ) -> Vec<Option<Stamp>> {
        if reads.is_empty() {
            return Vec::new();
        }
        let stamps = self.ledgers.read(group, |store| {
            // Without a decision, the coordinator is not consulted.
            let applied_at = match reading::step(store, GroupId::ROOT, id, None) {
                Step::Applied(Some(height)) => self.ledgers.point(group, At::Height(height)).ok(),
                _ => None,
            };
            let own_indexes = LazyCell::new(|| -> BTreeSet<u32> {
                applied_at
                    .iter()
                    .flat_map(|at| store.receipts(at.height))
                    .map(|receipt| receipt.index)
                    .collect()
            });
            let confirm = |(key, read): &(Key, Stamp)| {
                let stamp_at = |height| store.entry_at(key, height).map(Stamp::from);
                let has_existed = stamp_at(read.version.height()) == Some(*read)
                    || store.entry(key).map(Stamp::from) == Some(*read);
                if has_existed {
                    return Some(*read);
                }
                let height = applied_at.filter(|at| self.ledgers.holds(*at, slot_of(key)))?.height;
                let around = (stamp_at(height.checked_sub(1)?), stamp_at(height));
                final_stamp(*read, height, around, |index| own_indexes.contains(&index))
                    .filter(|_| store.floor() < height)
            };
            Ok(reads.iter().map(confirm).collect())
        });
        stamps.unwrap_or_default()
    }
}

/// The final stamp of a read, from those of its key before and after the block that applied the commit.
///
/// The key was locked from the vote until then. Later in that block only the group's own transactions can write it, and
/// `has_receipt` recognizes them by their index.
fn final_stamp(
    read: Stamp,
    height: Height,
    (before, after): (Option<Stamp>, Option<Stamp>),
    has_receipt: impl Fn(u32) -> bool,
) -> Option<Stamp> {
    if before == Some(read) {
        return before;
    }
    let after = after?;
    let is_result = if before.is_some_and(|before| before.version == read.version) {
        // A renewal keeps the version.
        after.version == read.version
    } else {
        let index = u32::try_from(after.version.0 & u128::from(u32::MAX)).ok()?;
        before != Some(after) && after.version.height() == height && !has_receipt(index)
    };
    (is_result && after.expires_at_ms.is_some() == read.expires_at_ms.is_some()).then_some(after)
}

/// Confirms the reads that follow no write of their key, and those in the first slot, which the coordinator holds.
pub(crate) fn confirm_unwritten(status: &mut TxStatusView, transaction: &Transaction) {
    let Some(result) = status.result.as_mut().filter(|result| !result.reads.is_empty()) else { return };
    let (mut reads, mut written) = (result.reads.iter_mut(), BTreeSet::new());
    let first_slot = keys(transaction).next().map(|key| slot_of(&key));
    for op in &transaction.ops {
        match op {
            Op::Get { key } => {
                let is_written =
                    written.contains(key) || descriptor_key_of(key).is_some_and(|it| written.contains(&it));
                if let Some(read) = reads.next().filter(|_| !is_written || first_slot == Some(slot_of(key))) {
                    read.provisional = None;
                }
            }
            Op::Transfer { to, .. } => written.extend([to, &transaction.signer].map(Key::balance_of)),
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => {
                // Its result is among the reads.
                reads.next();
                let contract = op.contract(&transaction.signer);
                written.extend(contract.iter().map(descriptor_key));
                written.extend(contract.iter().chain([&transaction.signer]).map(Key::balance_of));
            }
            _ => written.extend(op.written_key().cloned()),
        }
    }
}

fn stamps_of(reads: &[&mut ReadView]) -> Vec<(Key, Stamp)> {
    let stamp = |read: &ReadView| Stamp { version: Version(read.version), expires_at_ms: read.expires_at_ms };
    reads.iter().map(|read| (Key(read.key.to_vec()), stamp(read))).collect()
}

fn correct(reads: Vec<&mut ReadView>, stamps: Vec<Option<Stamp>>) {
    for (read, stamp) in reads.into_iter().zip(stamps) {
        if let Some(Stamp { version, expires_at_ms }) = stamp {
            (read.version, read.expires_at_ms, read.provisional) = (version.0, expires_at_ms, None);
        }
    }
}

#[cfg(test)]
mod tests;
