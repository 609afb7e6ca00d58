//! Consecutive sealed blocks of one group with their receipts.

use crate::execute::MAX_RECEIPT_BYTES;
use crate::model::value::Receipt;
use crate::snapshot::{Rules, SnapshotError};
use crate::store::Store;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use witan_types::codec::{bounded, encoded_length};
use witan_types::{Height, SealedBlock, SealedHeader, SignedTransaction, Transaction, TxId, Wire};

/// The start of a segment's file.
const TAG: &[u8] = b"witan-blocks-1\n";
/// The size after which a segment takes no further block.
const FULL_BYTES: usize = 16 * 1024 * 1024;
const MAX_BLOCKS: usize = 1 << 16;
/// The maximum number of receipts in a block, given the minimum size of one.
const MAX_RECEIPTS: usize = MAX_RECEIPT_BYTES / 32;
/// The maximum number of transactions that are pending at the start of a segment.
const MAX_EARLIER: usize = 1 << 18;

/// The reason that a segment cannot be collected or is rejected.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SegmentError {
    /// The store has pruned a block.
    #[error("block {height} is pruned: the oldest one kept is {oldest}")]
    Pruned {
        /// The block.
        height: Height,
        /// The store's floor.
        oldest: Height,
    },
    /// The transaction of a receipt is absent.
    #[error("block {0} ends a cross-shard transaction that began in a block which is not kept")]
    Transaction(Height),
    /// The blocks are not consecutive.
    #[error("block {0} does not follow the block before it")]
    Gap(Height),
    /// The bytes are not a segment.
    #[error("it is not a file of blocks, or is damaged")]
    Malformed,
    /// A block is absent or does not match its seal.
    #[error(transparent)]
    Block(#[from] SnapshotError),
}

#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
struct Executed {
    sealed: SealedBlock,
    #[borsh(deserialize_with = "bounded::<MAX_RECEIPTS, _, _>")]
    receipts: Vec<Receipt>,
}

/// A range of blocks, with the transaction of each of their receipts.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Segment {
    #[borsh(deserialize_with = "bounded::<MAX_BLOCKS, _, _>")]
    blocks: Vec<Executed>,
    /// The cross-shard transactions that began before these blocks and end in them. Their IDs authenticate them.
    #[borsh(deserialize_with = "bounded::<MAX_EARLIER, _, _>")]
    earlier: Vec<SignedTransaction>,
}

impl Wire for Segment {
    const MAX_BYTES: usize = 512 * 1024 * 1024;
}

impl Segment {
    /// Reads the first sealed blocks of `heights`, about 16 MiB of them. It is empty if the first is not sealed yet.
    ///
    /// # Errors
    /// If the store has pruned or lacks a block that it needs.
    pub fn collect(
        store: &dyn Store,
        heights: RangeInclusive<Height>,
        tx_lifetime_ms: u64,
    ) -> Result<Segment, SegmentError> {
        let (mut segment, mut bytes, first) = (Segment::default(), 0, *heights.start());
        if first < store.floor() {
            return Err(SegmentError::Pruned { height: first, oldest: store.floor() });
        }
        for height in (first..=store.sealed_tip().min(*heights.end())).take(MAX_BLOCKS) {
            let block = store.block(height).ok_or(SnapshotError::Missing("block", height))?;
            let seal = store.seal(height).ok_or(SnapshotError::Missing("seal", height))?;
            let sealed = SealedBlock { block: Arc::unwrap_or_clone(block), seal };
            let executed = Executed { sealed, receipts: store.receipts(height) };
            bytes += encoded_length(&executed);
            segment.blocks.push(executed);
            if bytes >= FULL_BYTES {
                break;
            }
        }
        segment.earlier = segment.find_earlier(store, first, tx_lifetime_ms)?;
        Ok(segment)
    }

    fn find_earlier(
        &self,
        store: &dyn Store,
        first: Height,
        tx_lifetime_ms: u64,
    ) -> Result<Vec<SignedTransaction>, SegmentError> {
        let known: BTreeSet<TxId> = self.transactions().map(|(id, _)| id).collect();
        let mut wanted: BTreeMap<TxId, Height> = BTreeMap::new();
        // No block before this time can hold any of them.
        let mut earliest_ms = u64::MAX;
        for (block, receipts) in self.blocks() {
            for receipt in receipts.iter().filter(|receipt| !known.contains(&receipt.id)) {
                wanted.insert(receipt.id, block.block.header.height);
                earliest_ms = earliest_ms.min(receipt.expires_at_ms.saturating_sub(tx_lifetime_ms));
            }
        }
        let (mut found, mut heights) = (Vec::new(), (store.floor().max(1)..first).rev());
        while let Some(ended_at) = wanted.values().next().copied() {
            let block = heights.next().and_then(|height| store.block(height));
            let block = block
                .filter(|it| it.header.time_ms >= earliest_ms)
                .ok_or(SegmentError::Transaction(ended_at))?;
            let matches = block.payload.transactions().filter(|it| wanted.remove(&it.id()).is_some());
            found.extend(matches.map(|it| SignedTransaction::clone(it)));
        }
        Ok(found)
    }

    /// The contents of its file.
    pub fn to_file(&self) -> Vec<u8> {
        [TAG, &self.encode()].concat()
    }

    /// Decodes a file, and verifies every block and receipt against its seal.
    ///
    /// # Errors
    /// If it is damaged, empty or forged.
    pub fn from_file(bytes: &[u8], rules: &Rules) -> Result<Segment, SegmentError> {
        let segment = bytes.strip_prefix(TAG).and_then(|bytes| Segment::decode(bytes).ok());
        let segment = segment.filter(|it| !it.blocks.is_empty()).ok_or(SegmentError::Malformed)?;
        let mut parent = None;
        for (count, (SealedBlock { block, seal }, receipts)) in (1..).zip(segment.blocks()) {
            let height = block.header.height;
            let verify =
                if count == segment.blocks.len() { Rules::verify_seal } else { Rules::verify_ancestor };
            verify(rules, &SealedHeader { header: block.header.clone(), seal: seal.clone() })?;
            if !block.is_whole() {
                return Err(SnapshotError::Contents("transactions", height).into());
            } else if Receipt::root_of(receipts) != seal.outcome.receipts_root {
                return Err(SnapshotError::Contents("receipts", height).into());
            } else if parent.replace(seal.outcome.block_id).is_some_and(|id| id != block.header.parent) {
                return Err(SegmentError::Gap(height));
            }
        }
        Ok(segment)
    }

    /// The blocks in order, each with its receipts.
    pub fn blocks(&self) -> impl DoubleEndedIterator<Item = (&SealedBlock, &[Receipt])> {
        self.blocks.iter().map(|it| (&it.sealed, it.receipts.as_slice()))
    }

    /// Every transaction that it holds, by ID. Some occur twice, and some have no receipt.
    pub fn transactions(&self) -> impl Iterator<Item = (TxId, &Transaction)> {
        let carried = self.blocks.iter().flat_map(|it| it.sealed.block.payload.transactions());
        let earlier = self.earlier.iter().map(|it| (it.id(), &it.transaction));
        carried.map(|it| (it.id(), &it.transaction)).chain(earlier)
    }
}
