//! Block and seal queries.

use super::Reader;
use witan_ledger::Store as _;
use witan_rpc::RpcError;
use witan_rpc::parameter::{At, Order, TransactionDetail};
use witan_rpc::server::BlockSlice;
use witan_rpc::view::{BlockTransactions, BlockView, SealView};
use witan_storage::LedgerStore;
use witan_types::{Block, GroupId, Height, IdentifiedTransaction, SignedTransaction};

/// A page of blocks ends once the blocks read for it exceed this many bytes.
const LIST_BYTES: usize = 8 * 1024 * 1024;

impl Reader {
    pub(crate) fn read_block(
        &self,
        group: GroupId,
        at: At,
        txs: TransactionDetail,
    ) -> Result<BlockView, RpcError> {
        self.ledgers.read(group, |store| {
            // Clients start a subscription without a position after the latest block.
            let height = self.ledgers.point(group, at)?.height;
            let block = store.block(height).ok_or_else(|| {
                self.ledgers.pruned_or(group, height, RpcError::not_found(format!("block {height}")))
            })?;
            let mut view = block_view(store, &block);
            self.ledgers.require_retained(group, height)?;
            view.txs = match txs {
                TransactionDetail::None => None,
                TransactionDetail::Ids => {
                    Some(BlockTransactions::ids(block.payload.transactions().map(IdentifiedTransaction::id)))
                }
                TransactionDetail::Full => {
                    let transactions = block.payload.transactions();
                    Some(BlockTransactions::full(transactions.map(|known| SignedTransaction::clone(known))))
                }
            };
            Ok(view)
        })
    }

    pub(crate) fn read_blocks(
        &self,
        group: GroupId,
        from: Option<Height>,
        order: Order,
        limit: usize,
    ) -> Result<BlockSlice, RpcError> {
        self.ledgers.read(group, |store| {
            let tip = self.ledgers.stored_point(group, At::Latest)?.height;
            let floor = store.floor();
            let mut heights: Box<dyn Iterator<Item = Height>> = match order {
                Order::Asc => Box::new(from.unwrap_or(floor)..=tip),
                Order::Desc => Box::new((floor..=from.unwrap_or(tip).min(tip)).rev()),
            };
            // Load one block at a time to bound memory.
            let (mut items, mut bytes) = (Vec::new(), 0);
            while items.len() < limit && bytes < LIST_BYTES {
                let Some(height) = heights.next() else { break };
                let block = store.block(height);
                bytes += block
                    .iter()
                    .flat_map(|block| block.payload.transactions())
                    .map(IdentifiedTransaction::size)
                    .sum::<usize>();
                let view = block.map(|block| block_view(store, &block));
                // Pruning may pass the oldest blocks during the read. They then drop out of the list.
                items.extend(view.filter(|_| height >= store.floor()));
            }
            from.map_or(Ok(()), |from| self.ledgers.require_retained(group, from))?;
            Ok(BlockSlice { items, next: heights.next() })
        })
    }

    pub(crate) fn read_seal(&self, group: GroupId, height: Height) -> Result<SealView, RpcError> {
        // Some seals are kept below the floor.
        let seal = self.ledgers.read(group, |store| Ok(store.seal(height)))?;
        if seal.is_none() {
            self.ledgers.stored_point(group, At::Height(height))?;
        }
        seal.as_ref().map(SealView::from).ok_or_else(|| {
            self.ledgers.pruned_or(group, height, RpcError::not_found(format!("seal of block {height}")))
        })
    }
}

fn block_view(store: &LedgerStore, block: &Block) -> BlockView {
    let header = &block.header;
    let outcome = store.outcome(header.height);
    BlockView {
        group: header.group,
        height: header.height,
        block_id: header.id(),
        parent: header.parent,
        tag: header.tag,
        epoch: header.epoch,
        proposer: header.proposer,
        time_ms: header.time_ms,
        payload_root: header.payload_root,
        state_root: outcome.as_ref().map(|outcome| outcome.state_root),
        receipts_root: outcome.as_ref().map(|outcome| outcome.receipts_root),
        tx_count: block.payload.transactions().count(),
        batches: block.payload.batches.iter().map(|batch| batch.transactions().len()).collect(),
        envelopes_root: block.payload.envelopes_root(),
        sealed: header.height <= store.sealed_tip(),
        txs: None,
    }
}
