//! The transactions that a forced recovery may have split between two shards.

use super::read;
use crate::model::messages::Message;
use crate::model::messages::three_phase::{Case, ThreePhaseMessage};
use crate::model::messages::two_phase::Decision;
use crate::model::records::{PARTICIPANT, Record};
use crate::model::value::{TransactionOutcome, Value};
use crate::store::Store;
use crate::tables::channels::Fence;
use crate::tables::directory::Directory;
use crate::tables::participant::ParticipantRecord;
use std::ops::ControlFlow;
use witan_types::{Epoch, GroupId, Height, Key, TxId, Wire as _};

/// The most blocks that one page reads.
const MAX_BLOCKS: usize = 128;
/// A page ends with the block in which it reaches this many transactions.
const MAX_TRANSACTIONS: usize = 1_000;

/// A page of [`applied`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Applied {
    /// The transactions. One may be listed more than once.
    pub ids: Vec<TxId>,
    /// The height at which the next page starts.
    pub next: Option<Height>,
    /// Whether the search ended at a pruned block.
    pub is_pruned: bool,
}

/// The transactions that hold locks in a shard until `coordinator` decides them. It reads all of the shard's participant
/// records, of which there are at most 65,536.
pub fn prepared(store: &dyn Store, coordinator: GroupId) -> Vec<TxId> {
    let mut ids = Vec::new();
    store.visit_reserved(&Key(vec![0, PARTICIPANT]), &mut |key, entry| {
        let (Some(Record::Participant(id)), Value::Record(bytes)) = (Record::of(&key), entry.value) else {
            return ControlFlow::Break(());
        };
        ids.extend(ParticipantRecord::decode(&bytes).is_ok_and(|it| it.awaits(coordinator)).then_some(id));
        ControlFlow::Continue(())
    });
    ids
}

/// The transactions that a shard has committed or precommitted because of blocks of `other` that a recovery has dropped.
/// It searches downwards from the block `from`, by default the last that changed the channel.
pub fn applied(store: &dyn Store, directory: &Directory, other: GroupId, from: Option<Height>) -> Applied {
    let mut page = Applied::default();
    let heard = read(store, Record::Fence(other)).map_or(Epoch(1), |Fence(epoch)| epoch);
    let recovery = directory.recoveries(other, heard).next().or(directory.recoveries(other, Epoch(0)).last());
    let last = store.entry(&Record::Incoming(other).key()).map(|entry| entry.version.height());
    let (Some(recovery), Some(last)) = (recovery, last) else { return page };
    let epoch = recovery.certificate.recovery.epoch;
    // Channels are ordered, so all messages before a kept one were kept too. A leader may repeat an old envelope, so only
    // the oldest of a page counts.
    let mut is_complete = false;
    for (count, height) in (1..=from.unwrap_or(last).min(last)).rev().enumerate() {
        if count >= MAX_BLOCKS || page.ids.len() >= MAX_TRANSACTIONS {
            return Applied { next: (!is_complete).then_some(height), ..page };
        }
        let Some(block) = store.block(height) else { return Applied { is_pruned: !is_complete, ..page } };
        let envelopes = block.payload.envelopes.iter().rev();
        for envelope in envelopes.filter(|it| it.source() == other && !it.contents.messages.is_empty()) {
            let outcome = &envelope.seal.outcome;
            let is_lost = directory.is_dropped(outcome)
                && directory
                    .recoveries(other, outcome.epoch)
                    .all(|it| it.certificate.recovery.epoch >= epoch);
            if is_lost {
                page.ids
                    .extend(envelope.contents.messages.iter().filter_map(|bytes| committed_by(store, bytes)));
            }
            is_complete = !is_lost && outcome.epoch < epoch;
        }
    }
    page
}

/// The transaction that a message has helped to commit in this shard, if any.
fn committed_by(store: &dyn Store, message: &[u8]) -> Option<TxId> {
    match Message::decode(message).ok()? {
        Message::Decision { id, decision: Decision::Commit, .. }
        | Message::ThreePhase(ThreePhaseMessage::Precommit(Case { id, .. })) => Some(id),
        Message::Vote { id, .. } | Message::ThreePhase(ThreePhaseMessage::Acknowledge(Case { id, .. })) => {
            let (_, receipt) = store.find_transaction(&id)?;
            matches!(receipt.outcome, TransactionOutcome::Applied { .. }).then_some(id)
        }
        _ => None,
    }
}
