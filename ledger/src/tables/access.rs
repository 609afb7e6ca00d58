//! Allowed signers, their quotas and the open budget. The root group decides them, and every shard enforces its own copy.

use crate::model::configuration::{Meter, OpenBudget, WriteRules};
use crate::model::records::{Record, Records};
use crate::model::rules::Rule;
use crate::model::transaction::is_read_only;
use crate::model::value::FailureReason;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::{Account, Action, CodecError, Transaction, Wire};

/// The maximum number of accounts that are allowed or have a quota.
pub const MAX_SIGNERS: usize = 65_536;
const MINUTE_MS: u64 = 60_000;

/// An account's permission and quota.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct SignerRecord {
    /// Whether it may sign while signers are restricted.
    pub allowed: bool,
    /// Its transactions per shard and minute of block time, or 0 for no limit.
    pub per_minute: u32,
    /// The Unix minute of its last transaction in this shard, and the number of its transactions in that minute.
    used: (u64, u32),
}

impl Wire for SignerRecord {
    const MAX_BYTES: usize = 1 + 4 + 8 + 4;
}

fn is_plain_read(transaction: &Transaction) -> bool {
    transaction.conditions().next().is_none() && is_read_only(transaction)
}

impl SignerRecord {
    /// Whether a transaction needs no permission, because it may be a strict read, which a node signs with its own key.
    fn exempts(&self, transaction: &Transaction, protocol: u32) -> bool {
        if Rule::MeteredReads.applies_in(protocol) {
            self.per_minute == 0 && is_plain_read(transaction)
        } else {
            is_read_only(transaction)
        }
    }

    fn used_at(&self, now_ms: u64) -> u32 {
        if self.used.0 == now_ms / MINUTE_MS { self.used.1 } else { 0 }
    }
}

/// The value of [`Record::Restricted`], which exists only while signers are restricted.
#[derive(BorshSerialize, BorshDeserialize)]
struct Restricted;

impl Wire for Restricted {
    const MAX_BYTES: usize = 0;
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Access {
    is_restricted: bool,
    signers: BTreeMap<Account, SignerRecord>,
    write_rules: WriteRules,
    budget: Option<OpenBudget>,
    changes: Records,
}

impl Access {
    pub(crate) fn is_restricted(&self) -> bool {
        self.is_restricted
    }

    /// Whether any account is allowed or has a quota.
    pub(crate) fn has_signers(&self) -> bool {
        !self.signers.is_empty()
    }

    pub(crate) fn write_rules(&self) -> &WriteRules {
        &self.write_rules
    }

    pub(crate) fn budget(&self) -> Option<OpenBudget> {
        self.budget
    }

    /// Whether an action changes signers, quotas, the open budget or write permissions.
    pub(crate) fn concerns(action: &Action) -> bool {
        matches!(
            action,
            Action::RestrictSigners { .. }
                | Action::AllowSigners { .. }
                | Action::SetQuota { .. }
                | Action::SetOpenBudget { .. }
                | Action::AllowWriter { .. }
                | Action::OpenPrefix { .. }
        )
    }

    /// Whether the table has room for the accounts that an action adds.
    pub(crate) fn has_room(&self, action: &Action) -> bool {
        let added = match action {
            Action::AllowSigners { accounts, allowed: true } => accounts.as_slice(),
            Action::SetQuota { account, per_minute: 1.. } => std::slice::from_ref(account),
            _ => &[],
        };
        self.signers.len() + added.iter().filter(|it| !self.signers.contains_key(it)).count() <= MAX_SIGNERS
    }

    pub(crate) fn apply(&mut self, action: &Action) {
        match action {
            Action::RestrictSigners { restricted } => {
                self.is_restricted = *restricted;
                match restricted {
                    true => self.changes.put(Record::Restricted, &Restricted),
                    false => self.changes.delete(Record::Restricted),
                }
            }
            Action::AllowSigners { accounts, allowed } => {
                accounts.iter().for_each(|account| self.update(*account, |it| it.allowed = *allowed));
            }
            Action::SetQuota { account, per_minute } => {
                self.update(*account, |it| it.per_minute = *per_minute);
            }
            Action::AllowWriter { .. } | Action::OpenPrefix { .. } => {
                if let Ok(rules) = self.write_rules.after(action) {
                    self.set_write_rules(rules);
                }
            }
            // The root group repeats the rate after each epoch change, which must not refill the bucket.
            &Action::SetOpenBudget { bytes_per_minute } if self.budget_action().as_ref() != Some(action) => {
                self.set_budget((bytes_per_minute > 0).then(|| OpenBudget::new(bytes_per_minute)));
            }
            _ => {}
        }
    }

    fn set_budget(&mut self, budget: Option<OpenBudget>) {
        match &budget {
            Some(budget) => self.changes.put(Record::OpenBudget, budget),
            None => self.changes.delete(Record::OpenBudget),
        }
        self.budget = budget;
    }

    /// Charges bytes to the open budget.
    pub(crate) fn spend(&mut self, bytes: usize, now_ms: u64) {
        self.set_budget(self.budget.map(|it| it.charged(bytes, now_ms)));
    }

    /// The mutant [`PlantedFault::RestartRefillsBudget`](crate::model::faults::PlantedFault::RestartRefillsBudget).
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn refill_budget(&mut self) {
        self.budget = self.budget.map(|it| OpenBudget::new(it.bytes_per_minute()));
    }

    /// The action that sets the current budget, if there is one.
    pub(crate) fn budget_action(&self) -> Option<Action> {
        self.budget.map(|it| Action::SetOpenBudget { bytes_per_minute: it.bytes_per_minute() })
    }

    /// The limit for a transaction, unless its signer is allowed.
    pub(crate) fn meter(&self, transaction: &Transaction) -> Option<Meter> {
        let is_allowed = self.signers.get(&transaction.signer).is_some_and(|it| it.allowed);
        (!is_allowed).then(|| if is_plain_read(transaction) { Meter::Reads } else { Meter::Budget })
    }

    /// The open budget, if a transaction counts against it.
    pub(crate) fn budget_for(&self, transaction: &Transaction) -> Option<OpenBudget> {
        self.budget.filter(|_| self.meter(transaction) == Some(Meter::Budget))
    }

    pub(crate) fn set_write_rules(&mut self, rules: WriteRules) {
        self.changes.put(Record::WriteRules, &rules);
        self.write_rules = rules;
    }

    pub(crate) fn check_writes(&self, transaction: &Transaction) -> Result<(), FailureReason> {
        if self.write_rules.forbids(transaction) { Err(FailureReason::ForbiddenKey) } else { Ok(()) }
    }

    /// At most `limit` signers from `first` on, and the one after them.
    pub(crate) fn page(&self, first: Account, limit: usize) -> (Vec<(Account, bool, u32)>, Option<Account>) {
        let mut rest = self.signers.range(first..);
        let page =
            rest.by_ref().take(limit).map(|(account, it)| (*account, it.allowed, it.per_minute)).collect();
        (page, rest.next().map(|(account, _)| *account))
    }

    pub(crate) fn insert_page(&mut self, page: &[(Account, bool, u32)]) {
        for &(account, allowed, per_minute) in page {
            self.update(account, |it| (it.allowed, it.per_minute) = (allowed, per_minute));
        }
    }

    fn update(&mut self, account: Account, change: impl FnOnce(&mut SignerRecord)) {
        let record = self.signers.entry(account).or_default();
        change(record);
        if record.allowed || record.per_minute > 0 {
            self.changes.put(Record::Signer(account), record);
        } else {
            self.signers.remove(&account);
            self.changes.delete(Record::Signer(account));
        }
    }

    /// Checks a transaction whose signer has `pending` others ahead of it.
    pub(crate) fn check(
        &self,
        transaction: &Transaction,
        now_ms: u64,
        pending: usize,
        protocol: u32,
    ) -> Result<(), FailureReason> {
        let record = self.signers.get(&transaction.signer).copied().unwrap_or_default();
        let left = record.per_minute.saturating_sub(record.used_at(now_ms)) as usize;
        let reason = if self.is_restricted && !record.allowed {
            FailureReason::NotPermitted
        } else if record.per_minute > 0 && pending >= left {
            FailureReason::QuotaExceeded
        } else {
            return self.check_writes(transaction);
        };
        if record.exempts(transaction, protocol) { Ok(()) } else { Err(reason) }
    }

    /// Counts an executed transaction against its signer's quota.
    pub(crate) fn charge(&mut self, transaction: &Transaction, now_ms: u64, protocol: u32) {
        let record = self.signers.get(&transaction.signer);
        if record.is_some_and(|it| it.per_minute > 0 && !it.exempts(transaction, protocol)) {
            let count =
                |it: &mut SignerRecord| it.used = (now_ms / MINUTE_MS, it.used_at(now_ms).saturating_add(1));
            self.update(transaction.signer, count);
        }
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Signer(account) => drop(self.signers.insert(account, SignerRecord::decode(bytes)?)),
            Record::Restricted => self.is_restricted = true,
            Record::OpenBudget => self.budget = Some(OpenBudget::decode(bytes)?),
            Record::WriteRules => self.write_rules = WriteRules::decode(bytes)?,
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
