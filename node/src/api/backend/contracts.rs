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

/// The state of some slots, each at its own block.
struct Slots<'a> {
    ledgers: &'a Ledgers,
    points: BTreeMap<u16, ReadPoint>,
}

impl StateView for Slots<'_> {
    fn entry(&self, key: &Key) -> Option<Entry> {
        let point = self.points.get(&slot_of(key))?;
        self.ledgers.stores.find(point.group, |store| store.entry_at(key, point.height))
    }
}

fn slot_of_contract(contract: &Account) -> u16 {
    slot_of(&descriptor_key(contract))
}

impl Contracts {
    /// Runs contracts on these slots. A withheld key looks absent to them, so the result is then dropped.
    fn with_slots<T>(
        &self,
        slots: impl IntoIterator<Item = u16>,
        at: At,
        run: impl FnOnce(&Slots<'_>) -> Result<T, RpcError>,
    ) -> Result<T, RpcError> {
        let (ledgers, before) = (&*self.ledgers, self.ledgers.stores.verdicts());
        let locate = |slot| {
            let point = ledgers.point(ledgers.server_of(slot), at)?;
            ledgers.require_held(point, slot, at).map(|()| (slot, point))
        };
        let view = Slots { ledgers, points: slots.into_iter().map(locate).collect::<Result<_, _>>()? };
        let result = run(&view);
        view.points.values().try_for_each(|it| ledgers.stores.require_open_since(&before, it.group))?;
        result
    }

    pub(super) fn query(&self, asked: &ContractQuery, at: At) -> Result<QueryView, RpcError> {
        let ContractQuery { contract, method, input, signer } = asked.clone();
        let slot = slot_of_contract(&contract);
        self.with_slots([slot], at, |view| {
            let point = *view.points.get(&slot).ok_or_else(|| RpcError::internal("a slot has no block"))?;
            let header = self.ledgers.read(point.group, |store| Ok(store.header(point.height)))?;
            let block_ms = header.map_or(0, |header| header.time_ms);
            // An idle shard's latest block may be old, and a deadline must pass all the same.
            let time_ms =
                if at == At::Latest { block_ms.max(self.ledgers.shared.clock.wall_ms()) } else { block_ms };
            let result = query(view, &self.cache, &Query { contract, method, input, signer, time_ms });
            self.ledgers.require_retained(point.group, point.height)?;
            let (failed_call, result) = (result.as_ref().err().map(|it| (*it).into()), result.ok());
            let (fuel_used, output) = result.map(|it| (it.fuel_used, it.output.into())).unzip();
            Ok(QueryView { output, fuel_used, failed_call, encoding: None, at: point, out_of_touch: false })
        })
    }

    pub(super) fn estimate(&self, transaction: &Transaction) -> Result<EstimateView, RpcError> {
        let contracts = transaction.ops.iter().filter_map(|op| op.contract(&transaction.signer));
        let is_hosted = |slot: &u16| !self.ledgers.remote.has(self.ledgers.server_of(*slot));
        let slots = contracts.map(|it| slot_of_contract(&it)).filter(is_hosted);
        let estimates = self.with_slots(slots, At::Latest, |view| {
            let shard_of = |it: &Account| view.points.get(&slot_of_contract(it)).map(|point| point.group);
            Ok(estimate(view, shard_of, &self.cache, transaction, self.ledgers.shared.clock.wall_ms()))
        })?;
        let item = |Estimate { op, fuel, measured, failure }| {
            let ((fuel_used, withdraw), op) = (measured.unzip(), u8::try_from(op).unwrap_or(u8::MAX));
            EstimateItem { op, fuel, fuel_used, withdraw, failed_call: failure.map(Into::into) }
        };
        Ok(EstimateView { items: estimates.into_iter().map(item).collect() })
    }

    /// A contract's events in one block, found through the index of its account.
    pub(super) fn emitted(
        &self,
        store: &LedgerStore,
        contract: &Account,
        from: Position,
    ) -> Result<NewsSlice<ContractEvent>, RpcError> {
        let Position { group, height, index: skip } = from;
        let at = self.ledgers.point(group, At::Height(height))?;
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
