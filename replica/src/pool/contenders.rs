//! The undecided transactions of one shard that use hot keys. The host schedules them (`host/look_ahead.rs`).

use crate::context::Context;
use crate::event::Schedule;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_ledger::execute::keys;
use witan_ledger::locks::{Mode, modes_of};
use witan_ledger::mempool::Parked;
use witan_ledger::{Executed, Mempool, Store};
use witan_types::{Height, IdentifiedTransaction, Key, Payload, TxId};

/// The maximum number of keys of all listed transactions. Further transactions are not scheduled.
const MAX_KEYS: usize = 2_048;
/// The longest time for which a transaction is withheld, unless half the base timeout is shorter.
const MAX_WAIT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// It may still be withheld.
    Waiting,
    /// It is in a proposal for this height, which may yet be abandoned.
    Proposed(Height),
    /// A block has given it locks or a claim.
    Started,
}

#[derive(Debug)]
pub(crate) struct Contender {
    pub(crate) modes: BTreeMap<Key, Mode>,
    pub(crate) is_cross_shard: bool,
    pub(crate) expires_at_ms: u64,
    pub(crate) stage: Stage,
    /// The time at which it was listed.
    pub(crate) since: Duration,
    /// A member that has a different schedule counts it as work, and must not time out meanwhile.
    pub(crate) max_wait: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Contenders {
    hot: Arc<BTreeSet<Key>>,
    listed: BTreeMap<TxId, Contender>,
    keys: usize,
    withheld: BTreeSet<TxId>,
    /// The transactions that the mempool has admitted in this step.
    admitted: Vec<TxId>,
    /// Whether the host has yet to review a change. Until then nothing is proposed.
    needs_review: bool,
}

impl Contenders {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TxId, &Contender)> {
        self.listed.iter()
    }

    pub(crate) fn needs_review(&self) -> bool {
        self.needs_review
    }

    /// Whether applying a schedule could change anything.
    pub(crate) fn awaits(&self, schedule: &Schedule) -> bool {
        self.needs_review || self.withheld != schedule.withheld || !Arc::ptr_eq(&self.hot, &schedule.hot)
    }

    fn is_hot(&self, tx: &IdentifiedTransaction) -> bool {
        !self.hot.is_empty() && keys(&tx.transaction).any(|key| self.hot.contains(&key))
    }

    pub(super) fn on_admitted(&mut self, tx: &IdentifiedTransaction) {
        if self.keys < MAX_KEYS && self.is_hot(tx) {
            self.admitted.push(tx.id());
        }
    }

    fn list<S: Store>(&mut self, cx: &Context<S>, now: Duration, tx: &IdentifiedTransaction, stage: Stage) {
        let is_new = self.keys < MAX_KEYS && !self.listed.contains_key(&tx.id());
        let Some(modes) = is_new.then(|| modes_of(&tx.transaction).ok()).flatten() else { return };
        let group = cx.members.instance().group;
        let contender = Contender {
            is_cross_shard: modes.keys().any(|key| cx.ledger.slots().owner(key) != group),
            expires_at_ms: tx.transaction.expires_at_ms,
            stage,
            since: now,
            max_wait: MAX_WAIT.min(Duration::from_millis(cx.ledger.parameters().base_timeout_ms / 2)),
            modes,
        };
        (self.keys, self.needs_review) = (self.keys + contender.modes.len(), true);
        self.listed.insert(tx.id(), contender);
    }

    /// Lists the step's new transactions. One that is parked for another reason must hold nobody up.
    pub(super) fn list_admitted<S: Store>(&mut self, cx: &Context<S>, now: Duration, mempool: &Mempool) {
        for id in std::mem::take(&mut self.admitted) {
            if let Some(tx) = mempool.get(&id).filter(|_| mempool.obstacle(&id).is_none()) {
                self.list(cx, now, tx, Stage::Waiting);
            }
        }
    }

    /// A transaction could not be withheld while it was batched.
    pub(super) fn on_unbatched(&mut self, id: &TxId) {
        self.needs_review |= self.withheld.contains(id);
    }

    pub(super) fn on_proposed(&mut self, height: Height, payload: &Payload) {
        if self.listed.is_empty() {
            return;
        }
        for tx in payload.transactions() {
            if let Some(contender) = self.listed.get_mut(&tx.id()).filter(|it| it.stage != Stage::Started) {
                contender.stage = Stage::Proposed(height);
            }
        }
    }

    pub(super) fn on_executed<S: Store>(
        &mut self,
        cx: &Context<S>,
        now: Duration,
        mempool: &Mempool,
        executed: &Executed,
    ) {
        if self.hot.is_empty() && self.listed.is_empty() {
            return;
        }
        let deferred = executed.deferred.iter().map(|(id, _)| id);
        let started: BTreeSet<&TxId> = executed.started.iter().chain(deferred).collect();
        for tx in executed.commit.block.payload.transactions().filter(|tx| started.contains(&tx.id())) {
            if self.is_hot(tx) {
                self.list(cx, now, tx, Stage::Started);
            }
            self.listed.entry(tx.id()).and_modify(|it| it.stage = Stage::Started);
        }
        let height = executed.commit.outcome.height;
        self.listed.retain(|id, contender| {
            if matches!(contender.stage, Stage::Proposed(at) if at <= height) {
                contender.stage = Stage::Waiting;
            }
            let is_contending =
                matches!(mempool.obstacle(id), None | Some(Parked::Withheld | Parked::Lock(_)));
            (mempool.contains(id) && is_contending) || cx.ledger.coordinator_record(id).is_some()
        });
        self.keys = self.listed.values().map(|it| it.modes.len()).sum();
        self.needs_review = true;
    }

    /// Applies the host's schedule, and returns whether it released any transaction.
    pub(super) fn apply(&mut self, Schedule { hot, withheld }: Schedule, mempool: &mut Mempool) -> bool {
        (self.hot, self.withheld, self.needs_review) = (hot, withheld, false);
        let mut has_released = false;
        for id in self.listed.keys() {
            let is_withheld = self.withheld.contains(id);
            has_released |= mempool.set_withheld(id, is_withheld) && !is_withheld;
        }
        has_released
    }
}
