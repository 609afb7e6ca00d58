//! This module lists a group's transactions, newest first, without reading any block. To list all transactions, it
//! scans the receipts backwards. To list one account's, it looks up the receipts in the account index.

use super::items::{ItemLocation, items_in};
use super::receipts::StoredReceipt;
use super::{ACCOUNTS, HEADERS, LedgerSnapshot, LedgerStore, RECEIPTS, UNINDEXED};
use crate::error::StorageError;
use crate::keys;
use std::ops::ControlFlow;
use witan_ledger::{AbortReason, FailureReason, TransactionOutcome};
use witan_types::{Account, Header, Height, TxId};

/// The outcome of a listed transaction, without the values that it read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ended {
    /// All of the transaction's operations took effect.
    Applied,
    /// The transaction failed during execution, and none of its operations took effect.
    Failed(FailureReason),
    /// The transaction was rolled back in all groups.
    Aborted(AbortReason),
}

impl From<&TransactionOutcome> for Ended {
    fn from(outcome: &TransactionOutcome) -> Ended {
        match outcome {
            TransactionOutcome::Applied { .. } => Ended::Applied,
            TransactionOutcome::Failed { reason } => Ended::Failed(*reason),
            TransactionOutcome::Aborted { reason } => Ended::Aborted(*reason),
            TransactionOutcome::CheckFailed { aborted: false, .. } => {
                Ended::Failed(FailureReason::CheckFailed)
            }
            TransactionOutcome::CheckFailed { .. } => {
                Ended::Aborted(AbortReason::Failed(FailureReason::CheckFailed))
            }
            TransactionOutcome::CallFailed { aborted: false, .. } => Ended::Failed(FailureReason::CallFailed),
            TransactionOutcome::CallFailed { .. } => {
                Ended::Aborted(AbortReason::Failed(FailureReason::CallFailed))
            }
        }
    }
}

/// An account's role in a listed transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListRole {
    /// The account signed the transaction, and may also be a recipient.
    Signer,
    /// The account is the recipient of a transfer.
    Recipient,
}

/// A position in a transaction list: a block, and the index of a receipt in that block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ListPlace {
    /// The block's height.
    pub height: Height,
    /// The receipt's index in the block, from 0.
    pub place: u32,
}

/// A transaction in a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListedTransaction {
    /// The transaction id.
    pub id: TxId,
    /// The account that signed the transaction.
    pub signer: Account,
    /// The role of the queried account; `None` in the list of all transactions.
    pub role: Option<ListRole>,
    /// The transaction's outcome.
    pub ended: Ended,
    /// The position of the transaction's receipt.
    pub at: ListPlace,
}

impl LedgerStore {
    /// Reads the header at a height without loading the block.
    pub fn header(&self, height: Height) -> Option<Header> {
        self.or_report(self.read_header(height))
    }

    fn read_header(&self, height: Height) -> Result<Option<Header>, StorageError> {
        let bytes = self.instance.get(HEADERS, &keys::at_height(self.group, height))?;
        bytes.map(|bytes| self.decode("header", &bytes)).transpose()
    }

    /// Lists up to `limit` completed transactions, newest first, starting at `from`. A cross-shard transaction appears
    /// in the list of the group that coordinated it. With `account`, lists only transactions with that account as
    /// signer or recipient.
    pub fn transactions(
        &self,
        account: Option<&Account>,
        from: ListPlace,
        limit: usize,
    ) -> Vec<ListedTransaction> {
        self.or_report(self.snapshot().read_transactions(account, from, limit))
    }

    /// The newest retained block whose transactions are not indexed by signer. At and below this height,
    /// [`LedgerStore::transactions`] may omit transactions that an account signed.
    pub fn unindexed(&self) -> Option<Height> {
        self.or_report(self.read_height(UNINDEXED)).filter(|height| *height >= self.oldest_changes())
    }

    /// The transactions completed at `height` with `account` as signer or recipient, in receipt order.
    pub fn transactions_at(&self, account: &Account, height: Height) -> Vec<ListedTransaction> {
        self.or_report(self.snapshot().read_transactions_at(account, height))
    }

    fn decode_locations(&self, places: &[u8]) -> Result<Vec<ItemLocation>, StorageError> {
        let places = places.chunks(ItemLocation::BYTES).map(ItemLocation::decode);
        places.collect::<Option<_>>().ok_or_else(|| self.instance.malformed("list of locations"))
    }

    /// Decodes a stored receipt into a list entry.
    fn listed(
        &self,
        item: &[u8],
        account: Option<&Account>,
        at: ListPlace,
    ) -> Result<ListedTransaction, StorageError> {
        let StoredReceipt { signer, receipt, .. } = self.decode_receipt(item)?;
        let role = account.map(|account| match *account == signer {
            true => ListRole::Signer,
            false => ListRole::Recipient,
        });
        Ok(ListedTransaction { id: receipt.id, signer, role, ended: Ended::from(&receipt.outcome), at })
    }
}

impl LedgerSnapshot<'_> {
    fn read_transactions(
        &self,
        account: Option<&Account>,
        from: ListPlace,
        limit: usize,
    ) -> Result<Vec<ListedTransaction>, StorageError> {
        match account {
            Some(account) => self.read_transactions_of(account, from, limit),
            None => self.read_all_transactions(from, limit),
        }
    }

    /// Scans the receipts backwards, starting at `from`.
    fn read_all_transactions(
        &self,
        from: ListPlace,
        limit: usize,
    ) -> Result<Vec<ListedTransaction>, StorageError> {
        let mut found = Vec::new();
        let mut iterator =
            self.iterate_back(RECEIPTS, keys::at_height(self.store.group, self.read_oldest_changes()?));
        iterator.seek_for_prev(keys::item(self.store.group, from.height, from.place));
        while found.len() < limit
            && let Some((key, record)) = iterator.item()
        {
            let (height, first) =
                keys::decode_item(key).ok_or_else(|| self.store.instance.malformed("receipt location"))?;
            let record = self.store.decompress(record)?;
            let all = (first..).zip(items_in(&record)).map(|(place, item)| {
                let item = item.ok_or_else(|| self.store.instance.malformed("list of items"))?;
                self.store.listed(item, None, ListPlace { height, place })
            });
            let all: Vec<ListedTransaction> = all.collect::<Result<_, _>>()?;
            let newest_first = all.into_iter().rev().filter(|listed| listed.at <= from);
            found.extend(newest_first.take(limit - found.len()));
            iterator.prev();
        }
        self.store.instance.finish(&iterator).map(|()| found)
    }

    /// Reads an account's receipts through the account index.
    fn read_transactions_of(
        &self,
        account: &Account,
        from: ListPlace,
        limit: usize,
    ) -> Result<Vec<ListedTransaction>, StorageError> {
        let mut found = Vec::new();
        let mut iterator = self.iterate(ACCOUNTS, keys::account_index_end(self.store.group, account));
        iterator.seek(keys::account_index(self.store.group, account, from.height));
        let floor = self.read_floor()?;
        while found.len() < limit
            && let Some((key, places)) = iterator.item()
        {
            let height = keys::decode_account_index(key)
                .ok_or_else(|| self.store.instance.malformed("list position"))?;
            if height < floor {
                break;
            }
            let places = self.store.decode_locations(places)?;
            let newest_first = places.into_iter().rev();
            let up_to_from = newest_first.filter(|place| ListPlace { height, place: place.index() } <= from);
            for place in up_to_from.take(limit - found.len()) {
                found.push(self.read_listed(account, height, place)?);
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator).map(|()| found)
    }

    fn read_transactions_at(
        &self,
        account: &Account,
        height: Height,
    ) -> Result<Vec<ListedTransaction>, StorageError> {
        if height < self.read_floor()? {
            return Ok(Vec::new());
        }
        let places = self.get(ACCOUNTS, &keys::account_index(self.store.group, account, height))?;
        let places =
            places.map(|places| self.store.decode_locations(&places)).transpose()?.unwrap_or_default();
        if self.read_height(UNINDEXED)? < Some(height) {
            return places.into_iter().map(|place| self.read_listed(account, height, place)).collect();
        }
        let (mut found, mut indexes) = (Vec::new(), 0..);
        self.visit_items(RECEIPTS, height, |item| {
            let at = ListPlace { height, place: indexes.next().unwrap_or(u32::MAX) };
            let is_listed = places.binary_search_by_key(&at.place, |place| place.index()).is_ok();
            if is_listed || item.starts_with(&account.0.0) {
                found.push(self.store.listed(item, Some(account), at)?);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found)
    }

    fn read_listed(
        &self,
        account: &Account,
        height: Height,
        place: ItemLocation,
    ) -> Result<ListedTransaction, StorageError> {
        let at = ListPlace { height, place: place.index() };
        self.read_item(RECEIPTS, height, place, |item| self.store.listed(item, Some(account), at))
    }
}
