//! Queries and estimates of contracts, and their events, from the hosted ledgers.

use super::ledgers::Ledgers;
use super::tracker::ended;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::contracts::{CodeCache, Estimate, Query, estimate, query};
use witan_ledger::{Entry, StateView, Store as _, slot_of};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::server::{ContractQuery, NewsSlice};
use witan_rpc::view::{ContractEvent, EstimateItem, EstimateView, Position, QueryView, ReadPoint};
use witan_storage::{Ended, LedgerStore, ListedTransaction};
use witan_types::contract::descriptor_key;
use witan_types::{Account, Key, Transaction};

/// A slice of a block's events ends at this number. Each has at most 16 KiB, and the block's receipts 1 MiB.
const SLICE_EVENTS: usize = 1_000;

/// Runs contracts outside blocks. Its work counts as expensive reads, which bounds the threads that it uses.
#[derive(Debug)]
pub(crate) struct Contracts {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) cache: CodeCache,
}

/// The store and the block from which each slot is read.
struct Slots<'a>(BTreeMap<u16, (&'a LedgerStore, ReadPoint)>);

impl StateView for Slots<'_> {
    fn entry(&self, key: &Key) -> Option<Entry> {
        self.0.get(&slot_of(key)).and_then(|(store, point)| store.entry_at(key, point.height))
    }
}

fn slot_of_contract(contract: &Account) -> u16 {
    slot_of(&descriptor_key(contract))
}

impl Contracts {
    /// The block from which to read a contract's slot.
    fn locate(&self, slot: u16, at: At) -> Result<(&LedgerStore, ReadPoint), RpcError> {
        let point = self.ledgers.point(self.ledgers.server_of(slot), at)?;
        self.ledgers.require_held(point, slot, at)?;
        Ok((self.ledgers.store(point.group)?, point))
    }

    pub(super) fn query(&self, asked: &ContractQuery, at: At) -> Result<QueryView, RpcError> {
        let ContractQuery { contract, method, input, signer } = asked.clone();
        let slot = slot_of_contract(&contract);
        let (store, point) = self.locate(slot, at)?;
        let block_ms = store.header(point.height).map_or(0, |header| header.time_ms);
        // An idle shard's latest block may be old, and a deadline must pass all the same.
        let time_ms =
            if at == At::Latest { block_ms.max(self.ledgers.shared.clock.wall_ms()) } else { block_ms };
        let view = Slots([(slot, (store, point))].into());
        let result = query(&view, &self.cache, &Query { contract, method, input, signer, time_ms });
        self.ledgers.require_retained(point.group, point.height)?;
        let (failed_call, result) = (result.as_ref().err().map(|it| (*it).into()), result.ok());
        let (fuel_used, output) = result.map(|it| (it.fuel_used, it.output.into())).unzip();
        Ok(QueryView { output, fuel_used, failed_call, encoding: None, at: point, out_of_touch: false })
    }

    pub(super) fn estimate(&self, transaction: &Transaction) -> Result<EstimateView, RpcError> {
        let mut view = Slots(BTreeMap::new());
        for contract in transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer)) {
            let slot = slot_of_contract(&contract);
            if !self.ledgers.remote.has(self.ledgers.server_of(slot)) {
                let (store, point) = self.locate(slot, At::Latest)?;
                view.0.insert(slot, (store, point));
            }
        }
        let shard_of =
            |contract: &Account| view.0.get(&slot_of_contract(contract)).map(|(_, point)| point.group);
        let estimates =
            estimate(&view, shard_of, &self.cache, transaction, self.ledgers.shared.clock.wall_ms());
        let item = |Estimate { op, fuel, measured, failure }| {
            let ((fuel_used, withdraw), op) = (measured.unzip(), u8::try_from(op).unwrap_or(u8::MAX));
            EstimateItem { op, fuel, fuel_used, withdraw, failed_call: failure.map(Into::into) }
        };
        Ok(EstimateView { items: estimates.into_iter().map(item).collect() })
    }

    /// A contract's events in one block, found through the index of its account.
    pub(super) fn emitted(
        &self,
        contract: &Account,
        from: Position,
    ) -> Result<NewsSlice<ContractEvent>, RpcError> {
        let Position { group, height, index: skip } = from;
        let (at, store) = (self.ledgers.point(group, At::Height(height))?, self.ledgers.store(group)?);
        let mut listed = store.transactions_at(contract, height);
        listed.retain(|it| it.ended == Ended::Applied);
        let receipts = if listed.is_empty() { Vec::new() } else { store.receipts(height) };
        self.ledgers.require_changes(group, height)?;
        let events_of = |listed: &ListedTransaction| {
            let result = receipts.get(listed.at.place as usize).map(|it| ended(it.outcome.clone()).1);
            let calls = result.unwrap_or_default().calls.into_iter().filter(|it| it.contract == *contract);
            let (contract, tx_id, signer) = (*contract, listed.id, listed.signer);
            calls.flat_map(|call| (call.first_event..).zip(call.events)).map(move |(sequence, data)| {
                ContractEvent {
                    contract,
                    sequence,
                    data,
                    encoding: None,
                    tx_id,
                    signer,
                    at,
                    next: from,
                    generation: None,
                }
            })
        };
        let mut unsent = listed.iter().flat_map(events_of).skip(skip as usize);
        let items = unsent.by_ref().take(SLICE_EVENTS).collect();
        Ok(NewsSlice { items, more: unsent.next().is_some(), at })
    }
}
