//! The checker of reads that take no locks.
//!
//! It applies each transaction whole when an honest node first executes its deciding block. That order is a strict
//! serialization, so a strict read must equal the state at one moment while it ran. A scan must equal the transactions
//! that its blocks decide, and those must include all that were decided before it began.
//!
//! A three-phase transaction's place in that order is its precommit. It is filled in once the outcome is known, which is
//! sound because the transaction has held its locks since.

use super::contracts::Writes;
use super::three_phase::{commit_verdicts, precommits};
use super::{CheckResult, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_ledger::{BlockCommit, Entry, TransactionOutcome, Value, Version};
use witan_types::{GroupId, Height, Key, Op, SignedTransaction, Transaction, TxId};

/// Values without versions, and without the ends of their TTLs.
type State = BTreeMap<Key, Value>;

#[derive(Debug)]
enum Change {
    Applied(Arc<Transaction>),
    /// A value of genesis, a write of a contract, or the removal of an expired key.
    Set(Key, Option<Value>),
    /// The changes of a precommitted transaction; none unless it is known to commit.
    Precommitted(Vec<Change>),
}

/// A strict read in progress.
#[derive(Debug)]
struct Window {
    keys: Vec<Key>,
    /// The values that its keys have had together since it began, each with the length of the log at that time.
    states: Vec<(usize, Vec<Option<Value>>)>,
}

#[derive(Debug, Default)]
pub(crate) struct ReadChecker {
    submitted: BTreeMap<TxId, Arc<Transaction>>,
    /// The next height of each group.
    next: BTreeMap<GroupId, Height>,
    log: Vec<(GroupId, Height, Change)>,
    /// The index in the log of each precommitted transaction.
    places: BTreeMap<TxId, usize>,
    /// Those that were applied there.
    committed: BTreeSet<TxId>,
    state: State,
    /// The history of every key in every shard.
    stored: BTreeMap<Key, BTreeMap<(GroupId, Height), Option<Entry>>>,
    windows: BTreeMap<u64, Window>,
}

fn timeless(value: &Value) -> Value {
    match value {
        Value::Expiring { bytes, .. } => Value::Expiring { bytes: bytes.clone(), expires_at_ms: 0 },
        other => other.clone(),
    }
}

fn add(state: &mut State, key: Key, zero: Value, delta: i128) {
    match state.entry(key).or_insert(zero) {
        Value::Counter(count) => *count += delta,
        Value::Balance(balance) => *balance = balance.saturating_add_signed(delta),
        _ => {}
    }
}

fn apply(state: &mut State, change: &Change) {
    let transaction = match change {
        Change::Applied(transaction) => transaction,
        Change::Set(key, Some(value)) => return drop(state.insert(key.clone(), value.clone())),
        Change::Set(key, None) => return drop(state.remove(key)),
        Change::Precommitted(changes) => return changes.iter().for_each(|change| apply(state, change)),
    };
    for op in transaction.ops.iter().cloned() {
        match op {
            Op::Put { key, value } => drop(state.insert(key, Value::Bytes(value))),
            Op::PutExpiring { key, value, .. } => {
                state.insert(key, Value::Expiring { bytes: value, expires_at_ms: 0 });
            }
            Op::Delete { key } => drop(state.remove(&key)),
            Op::Append { key, item } => {
                if let Value::List(items) = state.entry(key).or_insert(Value::List(Vec::new())) {
                    items.push(item);
                }
            }
            Op::Add { key, delta } | Op::AddBounded { key, delta, .. } => {
                add(state, key, Value::Counter(0), delta)
            }
            Op::Transfer { to, amount } => {
                add(state, Key::balance_of(&transaction.signer), Value::Balance(0), -amount.cast_signed());
                add(state, Key::balance_of(&to), Value::Balance(0), amount.cast_signed());
            }
            Op::Get { .. } | Op::Renew { .. } | Op::Approve { .. } => {}
            // No workload forces writes.
            Op::Force { .. } | Op::ForceContract { .. } => {}
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { deposit: 0, withdraw: 0, .. } => {}
            Op::Call { contract, deposit, withdraw, .. } => {
                let income = deposit.cast_signed() - withdraw.cast_signed();
                add(state, Key::balance_of(&transaction.signer), Value::Balance(0), -income);
                add(state, Key::balance_of(&contract), Value::Balance(0), income);
            }
        }
    }
}

impl ReadChecker {
    pub(crate) fn submitted(&mut self, signed: &SignedTransaction) {
        self.submitted.insert(signed.id(), Arc::new(signed.transaction.clone()));
    }

    pub(crate) fn transaction(&self, id: &TxId) -> Option<&Transaction> {
        self.submitted.get(id).map(Arc::as_ref)
    }

    /// Follows a block that an honest node has executed, unless another one was first. `serves` tells the shard's own keys
    /// from the copies of a move.
    pub(crate) fn executed(&mut self, commit: &BlockCommit, serves: impl Fn(&Key) -> bool) {
        let (group, height) = (commit.outcome.group, commit.outcome.height);
        let next = self.next.entry(group).or_default();
        if *next != height {
            return;
        }
        *next += 1;
        let applied =
            commit.receipts.iter().filter(|it| matches!(it.outcome, TransactionOutcome::Applied { .. }));
        for id in applied.map(|it| it.id).chain(commit_verdicts(commit)) {
            let is_first = !self.places.contains_key(&id) || self.committed.insert(id);
            if let Some(transaction) = self.submitted.get(&id).filter(|_| is_first).cloned() {
                self.change_of(id, (group, height), Change::Applied(transaction));
            }
        }
        for id in precommits(commit) {
            if *self.places.entry(id).or_insert(self.log.len()) == self.log.len() {
                self.change(group, height, Change::Precommitted(Vec::new()));
            }
        }
        for (key, entry) in commit.changes.iter().filter(|(key, _)| !key.is_reserved()) {
            self.stored.entry(key.clone()).or_default().insert((group, height), entry.clone());
            let has_expired = entry.is_none() && matches!(self.state.get(key), Some(Value::Expiring { .. }));
            if height == 0 || (has_expired && serves(key)) {
                self.change(
                    group,
                    height,
                    Change::Set(key.clone(), entry.as_ref().map(|it| it.value.clone())),
                );
            }
        }
        for window in self.windows.values_mut() {
            window
                .states
                .push((self.log.len(), window.keys.iter().map(|key| self.state.get(key).cloned()).collect()));
            window.states.dedup();
        }
    }

    /// Adds the writes of the contract ops that a block decides, just before the block itself.
    pub(crate) fn decided(&mut self, commit: &BlockCommit, writes: Vec<(TxId, Writes)>) {
        for (id, writes) in writes {
            for (key, value) in writes {
                self.change_of(id, (commit.outcome.group, commit.outcome.height), Change::Set(key, value));
            }
        }
    }

    /// Adds a change of a committed transaction, at its precommit if it has one.
    fn change_of(&mut self, id: TxId, (group, height): (GroupId, Height), change: Change) {
        let Some(&place) = self.places.get(&id) else { return self.change(group, height, change) };
        apply(&mut self.state, &change);
        for Window { keys, states } in self.windows.values_mut() {
            for (_, values) in states.iter_mut().filter(|(length, _)| *length > place) {
                let present = keys.iter().cloned().zip(values.iter().cloned());
                let mut state: State = present.filter_map(|(key, value)| Some((key, value?))).collect();
                apply(&mut state, &change);
                *values = keys.iter().map(|key| state.get(key).cloned()).collect();
            }
        }
        if let Some((.., Change::Precommitted(changes))) = self.log.get_mut(place) {
            changes.push(change);
        }
    }

    fn change(&mut self, group: GroupId, height: Height, change: Change) {
        apply(&mut self.state, &change);
        self.log.push((group, height, change));
    }

    /// The entry that a shard stores after a block.
    pub(crate) fn stored(&self, key: &Key, group: GroupId, height: Height) -> Option<Entry> {
        self.stored.get(key)?.range((group, 0)..=(group, height)).next_back()?.1.clone()
    }

    /// Every key that any shard has ever stored.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.stored.keys()
    }

    /// The number of changes so far, which a scan that begins now must include.
    pub(crate) fn changes(&self) -> usize {
        self.log.len()
    }

    pub(crate) fn begin(&mut self, read: u64, keys: Vec<Key>) {
        let states = vec![(self.log.len(), keys.iter().map(|key| self.state.get(key).cloned()).collect())];
        self.windows.insert(read, Window { keys, states });
    }

    pub(crate) fn cancel(&mut self, read: u64) {
        self.windows.remove(&read);
    }

    /// Checks a strict read's entries, in the order of its keys. `clock_ms` is the time of the node that answered.
    pub(crate) fn end(&mut self, read: u64, entries: &[Option<Entry>], clock_ms: u64) -> CheckResult {
        let Some(Window { keys, states }) = self.windows.remove(&read) else { return Ok(()) };
        let mut states: Vec<_> = states.into_iter().map(|(_, values)| values).collect();
        states.dedup();
        let values: Vec<_> =
            entries.iter().map(|entry| entry.as_ref().map(|it| timeless(&it.value))).collect();
        ensure(Promise::Serializability, states.contains(&values), || {
            format!(
                "a strict read of {keys:?} returned {values:?}, but while it ran they held only {states:?}"
            )
        })?;
        for (key, entry) in keys.iter().zip(entries).filter_map(|(key, entry)| Some((key, entry.as_ref()?))) {
            ensure(Promise::Serializability, !entry.has_expired(clock_ms), || {
                format!("a strict read at time {clock_ms} returned {key:?} after its TTL: {entry:?}")
            })?;
            self.check_version(key, entry)?;
        }
        Ok(())
    }

    /// Checks that no shard has stored another value under an entry's version.
    pub(crate) fn check_version(&self, key: &Key, entry: &Entry) -> CheckResult {
        let mut history = self.stored.get(key).into_iter().flat_map(BTreeMap::values).flatten();
        let other =
            history.find(|it| it.version == entry.version && timeless(&it.value) != timeless(&entry.value));
        ensure(Promise::Serializability, other.is_none() && entry.version != Version::default(), || {
            format!("a read returned {entry:?} for {key:?}, but that version belongs to {other:?}")
        })
    }

    /// Checks a scan of all keys at these heights, which began after `earlier` changes.
    pub(crate) fn check_scan(
        &self,
        heights: &BTreeMap<GroupId, Height>,
        earlier: usize,
        rows: &BTreeMap<Key, Entry>,
    ) -> CheckResult {
        let mut expected = State::new();
        for (index, (group, height, change)) in self.log.iter().enumerate() {
            // A shard that the scan lacks has retired.
            if heights.get(group).map_or(index < earlier, |last| height <= last) {
                apply(&mut expected, change);
            } else {
                ensure(Promise::Serializability, index >= earlier, || {
                    format!("a scan at {heights:?} lacks block {height} of group {group}, which preceded it")
                })?;
            }
        }
        let found = |key: &Key| rows.get(key).map(|it| timeless(&it.value));
        let wrong = expected.keys().chain(rows.keys()).find(|key| expected.get(key) != found(key).as_ref());
        ensure(Promise::Serializability, wrong.is_none(), || {
            let values = wrong.map(|key| (found(key), expected.get(key)));
            format!(
                "a scan at {heights:?} has the first of {values:?} for {wrong:?}, but its blocks give the second"
            )
        })
    }
}
