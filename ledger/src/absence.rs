//! Evidence that a transaction never ran and never will.
//!
//! A client that hears "expired" signs again, so a wrong answer applies its change twice. [`searches`] lists the groups
//! that could have coordinated the transaction, [`Search::run`] examines one ledger, and [`decide`] combines the
//! findings. Missing evidence always leaves the outcome unknown.
//!
//! A move that starts after a search cannot overturn it, because the target waits until its block time has passed that
//! of the source at the start.

use crate::ledger::Ledger;
use crate::model::records::Record;
use crate::model::slots::slot_of;
use crate::model::transaction::keys;
use crate::model::value::Value;
use crate::store::Store;
use crate::tables::directory::Directory;
use crate::tables::directory::moves::{MoveRecord, MoveStage};
use crate::tables::moves::Role;
use crate::tables::reading::transactions as reading;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use witan_types::genesis::Parameters;
use witan_types::{GroupId, Height, IdentifiedTransaction, TxId, Wire as _};

/// The facts about a transaction that determine where and when it can run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Subject {
    /// The transaction.
    pub id: TxId,
    expires_at_ms: u64,
    first_slot: Option<u16>,
}

impl From<&IdentifiedTransaction> for Subject {
    fn from(tx: &IdentifiedTransaction) -> Subject {
        let first_slot = keys(&tx.transaction).next().map(|key| slot_of(&key));
        Subject { id: tx.id(), expires_at_ms: tx.transaction.expires_at_ms, first_slot }
    }
}

impl Subject {
    /// One subject for each key, as if that were the first. Their [`searches`] cover every shard that may take part.
    pub fn of_each_key(tx: &IdentifiedTransaction) -> Vec<Subject> {
        let whole = Subject::from(tx);
        keys(&tx.transaction).map(|key| Subject { first_slot: Some(slot_of(&key)), ..whole }).collect()
    }

    /// Whether its expiry in this ledger's mempool rules out every group. The target of a move may have an earlier block
    /// time, but waits for the source's horizon.
    pub fn expires_everywhere<S: Store>(&self, ledger: &Ledger<S>) -> bool {
        !ledger.transfers().any(|it| {
            matches!(&it.role, Role::Sending(sender) if sender.horizon_ms < self.expires_at_ms)
                && self.first_slot.is_some_and(|slot| it.plan.slots.contains(slot))
        })
    }
}

/// A search for a transaction in one group's ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Search {
    /// The transaction.
    pub id: TxId,
    /// Its expiry, in Unix milliseconds.
    pub expires_at_ms: u64,
    /// The latest move that the searcher knows of, or 0. A later one may have added an owner.
    pub latest_move: u32,
    /// The move in which the group last gave up the transaction's first slot, unless it may own it now.
    pub left_in: Option<u32>,
}

/// What one replica knows of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Finding {
    /// It has a receipt, or awaits a cross-shard decision.
    Recorded,
    /// It expired in the mempool and [`Subject::expires_everywhere`] held. Replay protection moves with a slot, so
    /// this rules out former owners too.
    Expired,
    /// This group has not executed it, and no longer can.
    Absent,
    /// It may be in a block below this height, which is the oldest one kept.
    Pruned(Height),
    /// The group may still execute it, or the replica or the searcher lags.
    Inconclusive,
}

/// The findings of distinct replicas of one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Findings {
    /// One for each replica that responded.
    pub list: Vec<Finding>,
    /// The number of replicas that includes an honest one: 1 for a node's own ledger, and otherwise f + 1.
    pub needed: usize,
}

/// What may be said of a transaction for which no receipt was found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It never ran, and never will.
    NeverRan,
    /// Only a ledger with blocks below this height can tell.
    Pruned(Height),
    /// It may have run, or may still run. A later search may tell.
    Unknown,
}

/// Returns a search for every group that owns a transaction's first slot, is gaining it, or may have owned it during
/// the transaction's lifetime. `root` is the root group's ledger.
pub fn searches(
    (directory, root): (&Directory, &dyn Store),
    parameters: &Parameters,
    Subject { id, expires_at_ms, first_slot }: Subject,
) -> BTreeMap<GroupId, Search> {
    let latest_move = directory.moves().next_back().map_or(0, |it| it.plan.id);
    let search = Search { id, expires_at_ms, latest_move, left_in: None };
    let Some(slot) = first_slot else {
        return [(GroupId::ROOT, search)].into();
    };
    let earliest_ms = expires_at_ms
        .saturating_sub(parameters.max_tx_lifetime_ms)
        .saturating_sub(parameters.max_drift_ms.saturating_mul(2));
    let ended_by_ms = |id| {
        let entry = root.entry(&Record::Move(id).key())?;
        let Value::Record(bytes) = &entry.value else { return None };
        // The directory may be ahead of the store.
        MoveRecord::decode(bytes).ok().filter(|stored| stored.stage == MoveStage::Done)?;
        Some(root.block_header(entry.version.height().max(root.floor()))?.time_ms)
    };
    let mut searches = BTreeMap::new();
    for MoveRecord { plan, stage, .. } in directory.moves().filter(|it| it.plan.slots.contains(slot)) {
        match stage {
            MoveStage::Cancelled => {}
            MoveStage::Done if ended_by_ms(plan.id).is_some_and(|ended_ms| ended_ms < earliest_ms) => {}
            MoveStage::Cleaning | MoveStage::Done => {
                searches.insert(plan.source, Search { left_in: Some(plan.id), ..search });
            }
            MoveStage::Planned | MoveStage::Copying | MoveStage::Cancelling => {
                searches.insert(plan.target, search);
            }
        }
    }
    searches.insert(directory.slots().owner_of_slot(slot), search);
    searches
}

impl Search {
    /// Examines a ledger, which must not change meanwhile.
    pub fn run(&self, store: &dyn Store, max_tx_lifetime_ms: u64) -> Finding {
        let Some(tip) = store.tip().and_then(|height| store.block_header(height)) else {
            return Finding::Inconclusive;
        };
        if store.find_transaction(&self.id).is_some()
            || reading::coordinator_record(store, &self.id).is_some()
        {
            return Finding::Recorded;
        }
        let has_left = self.left_in.is_some_and(|id| store.entry(&Record::Handoff(id).key()).is_some());
        if (tip.time_ms < self.expires_at_ms && !has_left) || self.misses_a_move(store) {
            return Finding::Inconclusive;
        }
        // Block time rises strictly, and the base block has no transactions.
        let (oldest, earliest_ms) =
            (store.oldest_receipts(), self.expires_at_ms.saturating_sub(max_tx_lifetime_ms));
        if oldest <= 1 || store.block_header(oldest).is_some_and(|header| header.time_ms <= earliest_ms) {
            Finding::Absent
        } else {
            Finding::Pruned(store.floor())
        }
    }

    fn misses_a_move(&self, store: &dyn Store) -> bool {
        let (next, mut misses) = (self.latest_move.saturating_add(1), false);
        for from in [Record::Handoff(next), Record::Transfer(next)] {
            store.visit_reserved(&from.key(), &mut |key, _| {
                misses |= matches!(Record::of(&key), Some(Record::Handoff(id) | Record::Transfer(id)) if id >= next);
                ControlFlow::Break(())
            });
        }
        misses
    }
}

impl Findings {
    /// The strongest finding for which an honest replica vouches.
    pub fn agreed(&self) -> Finding {
        use Finding::{Absent, Expired, Inconclusive, Pruned, Recorded};
        let holds =
            |test: fn(&Finding) -> bool| self.list.iter().filter(|it| test(it)).count() >= self.needed.max(1);
        if holds(|it| *it == Recorded) {
            Recorded
        } else if holds(|it| *it == Expired) {
            Expired
        } else if holds(|it| matches!(it, Expired | Absent)) {
            Absent
        } else if holds(|it| matches!(it, Pruned(_))) {
            self.list.iter().copied().find(|it| matches!(it, Pruned(_))).unwrap_or(Inconclusive)
        } else {
            Inconclusive
        }
    }
}

/// Decides from the findings of all groups that [`searches`] lists.
pub fn decide(groups: &[Findings]) -> Verdict {
    let agreed: Vec<Finding> = groups.iter().map(Findings::agreed).collect();
    if agreed.is_empty() || agreed.contains(&Finding::Recorded) {
        Verdict::Unknown
    } else if agreed.contains(&Finding::Expired) {
        Verdict::NeverRan
    } else if agreed.contains(&Finding::Inconclusive) {
        Verdict::Unknown
    } else {
        let pruned = |it: &Finding| if let Finding::Pruned(height) = it { Some(*height) } else { None };
        agreed.iter().find_map(pruned).map_or(Verdict::NeverRan, Verdict::Pruned)
    }
}

#[cfg(test)]
mod tests;
