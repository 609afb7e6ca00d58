//! The history that survives the recoveries of a run.
//!
//! Groups are recovered one by one, so the checkers that span groups cannot follow a run as it goes. They replay the
//! surviving blocks instead, which must look as if the dropped ones had never existed.

use super::contracts::{ContractModel, is_call_across};
use super::model::Model;
use super::recorder::Recorder;
use super::{CheckResult, Conservation, Endings, Failure, Ownership, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_ledger::snapshot::{acknowledged_count, channel_counts};
use witan_ledger::{BlockCommit, Entry, TransactionOutcome, Value};
use witan_types::{Genesis, GroupId, Height, Key, Op, Outcome, SignedTransaction, TxId};

#[derive(Debug)]
struct Submission {
    at_us: u64,
    signed: SignedTransaction,
    reads_all_balances: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Timeline {
    submissions: Vec<Submission>,
    /// The blocks of all groups, in the order of their first execution.
    blocks: Vec<Arc<BlockCommit>>,
    /// The time at which each block was first reported to clients.
    acknowledged_us: BTreeMap<(GroupId, Height), u64>,
    /// The transactions that were reported as expired.
    pub(crate) expired: BTreeSet<TxId>,
}

impl Timeline {
    pub(crate) fn submitted(&mut self, at_us: u64, signed: &SignedTransaction, reads_all_balances: bool) {
        self.submissions.push(Submission { at_us, signed: signed.clone(), reads_all_balances });
    }

    pub(crate) fn executed(&mut self, commit: &Arc<BlockCommit>) {
        self.blocks.push(Arc::clone(commit));
    }

    pub(crate) fn acknowledged(&mut self, now_us: u64, outcome: &Outcome) {
        self.acknowledged_us.entry((outcome.group, outcome.height)).or_insert(now_us);
    }

    pub(crate) fn blocks(&self) -> &[Arc<BlockCommit>] {
        &self.blocks
    }

    pub(crate) fn blocks_of(&self, group: GroupId) -> impl Iterator<Item = &Arc<BlockCommit>> {
        self.blocks.iter().filter(move |commit| commit.outcome.group == group)
    }

    /// The number of committed cross-shard transactions with contract ops.
    pub(crate) fn calls_across(&self) -> u64 {
        self.blocks.iter().flat_map(|commit| &commit.receipts).filter(|it| is_call_across(it)).count() as u64
    }

    /// Drops a group's blocks from height `first` on, with what clients were told of them.
    pub(crate) fn drop_from(&mut self, group: GroupId, first: Height) {
        self.blocks.retain(|commit| commit.outcome.group != group || commit.outcome.height < first);
        self.acknowledged_us.retain(|(of, height), _| *of != group || *height < first);
        // An expiry may rest on the time of a dropped block.
        self.expired.clear();
    }

    /// Ends a shard that retires during an outage, so that no recovery drops its lost blocks. It keeps those up to `held`,
    /// and those that other groups have heard of.
    pub(crate) fn retire(&mut self, group: GroupId, held: Height) {
        let envelopes = self.blocks.iter().flat_map(|commit| &commit.block.payload.envelopes);
        let heard = envelopes.filter(|it| it.source() == group).map(|it| it.seal.outcome.height);
        let last = heard.fold(held, Height::max);
        self.drop_from(group, last + 1);
    }

    /// Checks that no block has consumed a message or an acknowledgement before a surviving block sent it.
    pub(crate) fn check_causality(&self) -> CheckResult {
        let groups: BTreeSet<GroupId> = self.blocks.iter().map(|commit| commit.outcome.group).collect();
        let mut records: BTreeMap<GroupId, BTreeMap<&Key, Option<&Entry>>> = BTreeMap::new();
        for commit in &self.blocks {
            let Outcome { group, height, .. } = commit.outcome;
            let changed = commit.changes.iter().filter(|(key, _)| key.is_reserved());
            records.entry(group).or_default().extend(changed.map(|(key, entry)| (key, entry.as_ref())));
            let read = |of: GroupId, key: &Key| records.get(&of)?.get(key).copied()?.cloned();
            for &other in groups.iter().filter(|_| !commit.block.payload.envelopes.is_empty()) {
                let (sent, consumed) = channel_counts(|key| read(other, key), group);
                let is_caused = channel_counts(|key| read(group, key), other).1 <= sent
                    && acknowledged_count(|key| read(group, key), other) <= consumed;
                ensure(Promise::Serializability, is_caused, || {
                    format!("block {height} of group {group} has acted on a dropped block of group {other}")
                })?;
            }
        }
        Ok(())
    }

    /// Checks that the groups agree on each outcome.
    pub(crate) fn endings(&self) -> Result<Endings, Failure> {
        let mut endings = Endings::default();
        self.blocks.iter().try_for_each(|commit| endings.executed(commit)).map(|()| endings)
    }

    /// Checks slot ownership, the reference models and strict serializability, and returns the checkers' final states.
    pub(crate) fn replay(&self, genesis: &Genesis) -> Result<(Ownership, Recorder, ContractModel), Failure> {
        self.check_causality()?;
        let (mut ownership, issued) = (Ownership::new(genesis), Conservation::new(genesis).issued);
        let (mut model, mut recorder) = (Model::default(), Recorder::default());
        let mut contracts = ContractModel::default();
        for Submission { at_us, signed, reads_all_balances } in &self.submissions {
            model.submitted(signed);
            contracts.submitted(signed);
            recorder.invoke(*at_us, signed);
            if *reads_all_balances {
                recorder.reads_all_balances(signed.id());
            }
        }
        for commit in &self.blocks {
            let Outcome { group, height, .. } = commit.outcome;
            let verdict = ownership.executed(commit).and_then(|()| model.executed(commit, &ownership));
            verdict.and_then(|()| contracts.executed(commit, &ownership)).map_err(|it| Failure {
                what: format!("block {height} of group {group}: {}", it.what),
                ..it
            })?;
            if let Some(at_us) = self.acknowledged_us.get(&(group, height)) {
                commit.receipts.iter().try_for_each(|receipt| recorder.complete(*at_us, issued, receipt))?;
            }
        }
        self.expired.iter().try_for_each(|id| recorder.report(*id, false))?;
        recorder.check_history()?;
        Ok((ownership, recorder, contracts))
    }

    /// Checks a network at rest: every balance, counter and list length is the sum over the applied transactions.
    pub(crate) fn check_atomicity(&self, genesis: &Genesis, ownership: &Ownership) -> CheckResult {
        let mut missing: BTreeMap<Key, i128> = BTreeMap::new();
        let mut add = |key: &Key, delta: i128| *missing.entry(key.clone()).or_default() += delta;
        genesis.balances.iter().for_each(|it| add(&Key::balance_of(&it.account), it.balance.cast_signed()));
        let submitted: BTreeMap<_, _> =
            self.submissions.iter().map(|it| (it.signed.id(), &it.signed.transaction)).collect();
        let receipts = self.blocks.iter().flat_map(|commit| &commit.receipts);
        let applied = receipts.filter(|it| matches!(it.outcome, TransactionOutcome::Applied { .. }));
        for transaction in applied.filter_map(|receipt| submitted.get(&receipt.id)) {
            for op in &transaction.ops {
                match op {
                    Op::Transfer { to, amount } => {
                        add(&Key::balance_of(&transaction.signer), -amount.cast_signed());
                        add(&Key::balance_of(to), amount.cast_signed());
                    }
                    Op::Call { contract, deposit, withdraw, .. } => {
                        let income = deposit.cast_signed() - withdraw.cast_signed();
                        add(&Key::balance_of(&transaction.signer), -income);
                        add(&Key::balance_of(contract), income);
                    }
                    Op::Add { key, delta } | Op::AddBounded { key, delta, .. } => add(key, *delta),
                    Op::Append { key, .. } => add(key, 1),
                    _ => {}
                }
            }
        }
        for (key, entry) in ownership.entries() {
            match &entry.value {
                Value::Balance(balance) => add(key, -balance.cast_signed()),
                Value::Counter(count) => add(key, -count),
                Value::List(items) => add(key, -(items.len() as i128)),
                _ => {}
            }
        }
        missing.retain(|_, delta| *delta != 0);
        ensure(Promise::Serializability, missing.is_empty(), || {
            format!("transactions took effect in part: these keys lack these amounts: {missing:?}")
        })
    }
}
