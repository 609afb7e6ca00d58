//! Who runs a group in an epoch, blocks without their payload, and checkpoints.

use super::{Proved, compare, decode, describe_block, object, proof_of, read};
use crate::support::epoch_proofs::with_remedy;
use crate::support::text::plural;
use serde::Deserialize;
use serde_json::{Map, Value};
use witan_ledger::{EpochLink, EpochRecord, PortableEpoch};
use witan_light::{Checkpoint, Retired, VerifiedBlock, VerifiedEpoch, Verifier};
use witan_node::epoch_view;
use witan_rpc::{
    EPOCH_PROOF_FORMAT, Encoding, EpochView, LightBlockView, ProofView, ReadPoint, RetiredEpochs,
};
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{ChainId, GroupId, Hash, SealedHeader, Wire as _};

/// A verifier that starts at the epoch of the root group that a document shows. The document is the trust itself: nothing in it
/// is proved, but that the record has the hash it names.
///
/// # Errors
/// If the document names no epoch of the root group, or shows another record than it names.
pub(crate) fn checkpoint(text: &str) -> Result<Verifier, String> {
    let document = read(text)?;
    let field =
        |name: &str| document.get(name).and_then(Value::as_str).ok_or(format!("{name}: expected text"));
    let chain: ChainId = field("chain")?.parse().map_err(|error| format!("chain: {error}"))?;
    let hash: Hash = field("hash")?.parse().map_err(|error| format!("hash: {error}"))?;
    let epoch = document.get("epoch").unwrap_or(&Value::Null);
    let epoch = Deserialize::deserialize(epoch).map_err(|error| format!("epoch: {error}"))?;
    let record = read_bytes(field("record")?, "record")?;
    let record = EpochRecord::decode(&record).map_err(|error| format!("record: {error}"))?;
    let checkpoint = Checkpoint { chain, epoch, hash };
    Verifier::from_checkpoint_with(&checkpoint, &record, retired(&document)?)
        .map_err(|error| error.to_string())
}

fn retired(checkpoint: &Map<String, Value>) -> Result<Retired, String> {
    let field = |name: &str| checkpoint.get(name).filter(|value| !value.is_null());
    let Some(list) = field("retiredEpochs") else {
        let height =
            |at: &Value| at.get("height").and_then(Value::as_u64).ok_or("at.height: expected a height");
        return Ok(Retired::Unlisted(field("at").map(height).transpose()?));
    };
    let list: Vec<RetiredEpochs> =
        Deserialize::deserialize(list).map_err(|error| format!("retiredEpochs: {error}"))?;
    if list.len() > MAX_GROUP_IDS {
        return Err(format!("retiredEpochs: expected at most {MAX_GROUP_IDS} items"));
    }
    Ok(Retired::Listed(list.iter().map(|it| (it.group, it.through)).collect()))
}

/// Has a verifier take in the epoch that a document proves.
///
/// # Errors
/// Why it proves none.
pub(crate) fn learn(text: &str, verifier: &mut Verifier) -> Result<(), String> {
    let document = super::read_with_epochs(text, verifier)?;
    let proof = proof_of(&document)?;
    if proof.format != EPOCH_PROOF_FORMAT {
        return Err(format!(
            "proof.format is {:?}; an epoch is proved by {EPOCH_PROOF_FORMAT:?}",
            proof.format
        ));
    }
    verify(&document, &proof, verifier).map(drop)
}

pub(super) fn verify(
    document: &Map<String, Value>,
    proof: &ProofView,
    verifier: &mut Verifier,
) -> Result<Proved, String> {
    let portable: PortableEpoch = decode(proof)?;
    let verified = verifier.learn_epoch(&portable).map_err(|error| with_remedy(&error))?;
    compare(document, &object(&as_shown(&verified, verifier.chain()))?, &["proof", "endUnconfirmed"])?;
    let VerifiedEpoch { at, record } = &verified;
    let committee = record.committee();
    let unless = if record.group == GroupId::ROOT { "" } else { ", unless the shard had been drained" };
    let until = record.closed.map_or(format!("the epoch was still active then{unless}"), |(height, id)| {
        let is_flagged = document.contains_key("endUnconfirmed");
        let caveat =
            if is_flagged { " on record, but a replaced recovery may have changed that" } else { "" };
        format!("the epoch ended with block {height} ({id}){caveat}")
    });
    let statement = format!(
        "epoch {} of group {} has the {} members shown, running {} with a quorum of {}, according to the \
         state after {}; {until}.",
        record.epoch,
        record.group,
        committee.size(),
        record.engine.label(),
        committee.quorum(),
        describe_block(at)
    );
    Ok(Proved::about("epoch", at, statement))
}

/// The document that this epoch would be shown as.
fn as_shown(verified: &VerifiedEpoch, chain: ChainId) -> EpochView {
    let VerifiedEpoch { at, record } = verified;
    let at = ReadPoint { group: GroupId::ROOT, height: at.height, block_id: at.block_id };
    epoch_view(chain, record, at, None)
}

pub(super) fn verify_light(document: &Map<String, Value>, verifier: &mut Verifier) -> Result<Proved, String> {
    let encoded = document.get("encoded").and_then(Value::as_str).ok_or("encoded: expected 0x hex")?;
    let encoded = read_bytes(encoded, "encoded")?;
    let sealed = SealedHeader::decode(&encoded).map_err(|error| format!("encoded: {error}"))?;
    let steps: Vec<String> = Deserialize::deserialize(document.get("epochs").unwrap_or(&Value::Null))
        .map_err(|error| format!("epochs: {error}"))?;
    let mut taken = 0_usize;
    for (place, step) in steps.iter().enumerate() {
        let name = format!("epochs[{place}]");
        let link =
            EpochLink::decode(&read_bytes(step, &name)?).map_err(|error| format!("{name}: {error}"))?;
        let is_taken = verifier.learn_root_epoch(&link).map_err(|error| format!("{name}: {error}"))?;
        taken += usize::from(is_taken);
    }
    verifier.verify_header(&sealed).map_err(|error| with_remedy(&error))?;
    compare(document, &object(&LightBlockView::new(&sealed, Vec::new()))?, &["epochs"])?;
    let (header, outcome) = (&sealed.header, &sealed.seal.outcome);
    let (group, epoch, height, time_ms) = (header.group, header.epoch, header.height, header.time_ms);
    let at = VerifiedBlock { group, epoch, height, block_id: outcome.block_id, time_ms };
    let steps = match taken {
        0 => String::new(),
        count => format!(" The verification followed {} of the root group.", plural(count, "epoch change")),
    };
    let statement =
        format!("{} is final, with state root {}.{steps}", describe_block(&at), outcome.state_root);
    Ok(Proved::about("light", &at, statement))
}

fn read_bytes(text: &str, name: &str) -> Result<Vec<u8>, String> {
    Encoding::Hex.read(text).map_err(|error| format!("{name}: {error}"))
}
