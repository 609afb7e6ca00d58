//! Blocks with their transactions, and seals.

use super::{Proved, compare, object};
use crate::support::clock::date;
use crate::support::epoch_proofs::with_remedy;
use crate::support::text::plural;
use serde::Deserialize as _;
use serde::de::value::MapDeserializer;
use serde_json::{Map, Value};
use witan_light::{VerifiedBlock, Verifier};
use witan_rpc::{BlockTransactions, BlockView, Encoding, SealView};
use witan_types::{Batch, Epoch, Header, Payload, Seal, SealedHeader, Wire as _};

pub(super) fn verify_seal(document: &Map<String, Value>, verifier: &Verifier) -> Result<Proved, String> {
    let seal = read_seal(document)?;
    verifier.verify_seal(&seal).map_err(|error| with_remedy(&error))?;
    compare(document, &object(&SealView::from(&seal))?, &[])?;
    let outcome = &seal.outcome;
    let statement = format!(
        "block {} of group {} ({}) is final, with state root {}: it is sealed by {} of the group's \
         validators in epoch {}, a quorum.",
        outcome.height,
        outcome.group,
        outcome.block_id,
        outcome.state_root,
        seal.signatures.signers.count(),
        outcome.epoch
    );
    // A seal says nothing of its block's time.
    let (group, epoch, height, block_id) = (outcome.group, outcome.epoch, outcome.height, outcome.block_id);
    Ok(Proved::about("seal", &VerifiedBlock { group, epoch, height, block_id, time_ms: 0 }, statement))
}

fn read_seal(document: &Map<String, Value>) -> Result<Seal, String> {
    let encoded = document.get("encoded").and_then(Value::as_str).ok_or("encoded: expected 0x hex")?;
    let bytes = Encoding::Hex.read(encoded).map_err(|error| format!("encoded: {error}"))?;
    Seal::decode(&bytes).map_err(|error| format!("encoded: {error}"))
}

pub(super) fn verify(document: &Map<String, Value>, verifier: &Verifier) -> Result<Proved, String> {
    let Some(Value::Object(seal_document)) = document.get("seal") else {
        return Err("seal: expected an object".into());
    };
    verify_seal(seal_document, verifier)?;
    let seal = read_seal(seal_document)?;
    let fields = document.iter().map(|(name, value)| (name.as_str(), value));
    let fields = MapDeserializer::new(fields.filter(|(name, _)| !["seal", "encoding"].contains(name)));
    let block = BlockView::deserialize(fields).map_err(|error| format!("block: {error}"))?;
    let sealed = SealedHeader { header: header_of(&block, verifier), seal };
    verifier.verify_header(&sealed).map_err(|error| with_remedy(&error))?;

    let outcome = &sealed.seal.outcome;
    let shown = (block.block_id, block.state_root.as_ref(), block.receipts_root.as_ref());
    if shown != (outcome.block_id, Some(&outcome.state_root), Some(&outcome.receipts_root)) || !block.sealed {
        return Err("blockId, stateRoot, receiptsRoot or sealed differ from the seal".into());
    }
    // A field that no block has is proved by nothing.
    compare(document, &object(&block)?, &["seal", "encoding", "txs"])?;
    verify_transactions(&block)?;
    let statement = format!(
        "block {} of group {} ({}, block time {}) is final and contains exactly the {} \
         shown: it is sealed by {} of the group's validators in epoch {}, a quorum, with state root {}.",
        block.height,
        block.group,
        block.block_id,
        date(block.time_ms),
        plural(block.tx_count, "transaction"),
        sealed.seal.signatures.signers.count(),
        block.epoch,
        outcome.state_root
    );
    let (group, epoch, height) = (block.group, block.epoch, block.height);
    let at = VerifiedBlock { group, epoch, height, block_id: block.block_id, time_ms: block.time_ms };
    Ok(Proved::about("block", &at, statement))
}

/// The header that a shown block has; its id proves or refutes each field.
fn header_of(block: &BlockView, verifier: &Verifier) -> Header {
    Header {
        chain: verifier.chain(),
        group: block.group,
        epoch: Epoch(block.epoch.0),
        height: block.height,
        tag: block.tag,
        parent: block.parent,
        proposer: block.proposer,
        time_ms: block.time_ms,
        payload_root: block.payload_root,
    }
}

/// Whether the transactions shown are all of the block's, in order.
fn verify_transactions(block: &BlockView) -> Result<(), String> {
    let transactions: Vec<_> = match &block.txs {
        Some(BlockTransactions::Full(full)) => full.iter().map(|full| full.transaction.clone()).collect(),
        // An empty list reads as either kind.
        Some(BlockTransactions::Ids(ids)) if ids.is_empty() => Vec::new(),
        Some(BlockTransactions::Ids(_)) | None => {
            return Err(
                "the block lacks its full transactions: fetch it with `witan chain block --prove --json`"
                    .into(),
            );
        }
    };
    if transactions.len() != block.tx_count {
        return Err(format!(
            "{} transactions are shown, but txCount is {}",
            transactions.len(),
            block.tx_count
        ));
    }
    let in_batches = block.batches.iter().try_fold(0_usize, |sum, count| sum.checked_add(*count));
    if in_batches != Some(block.tx_count) {
        return Err(format!(
            "the batches hold {:?} transactions, but txCount is {}",
            block.batches, block.tx_count
        ));
    }
    let mut rest = transactions.into_iter();
    let batches: Vec<Batch> =
        block.batches.iter().map(|count| Batch::of(rest.by_ref().take(*count))).collect();
    if Payload::root_of(&batches, &block.envelopes_root) == block.payload_root {
        return Ok(());
    }
    Err("the listed transactions do not match the block's payload".into())
}
