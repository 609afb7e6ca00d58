//! All that a slot held.

use super::{Proved, compare, decode, describe_block, object, value_view};
use crate::support::epoch_proofs::with_remedy;
use crate::support::text::plural;
use serde_json::{Map, Value};
use witan_ledger::{PortableSlotProof, SlotEntry};
use witan_light::{VerifiedSlot, Verifier};
use witan_rpc::{Encoded as _, ProofView, ReadPoint, ScanItem, SlotView};

pub(super) fn verify(
    document: &Map<String, Value>,
    proof: &ProofView,
    verifier: &Verifier,
) -> Result<Proved, String> {
    let portable: PortableSlotProof = decode(proof)?;
    let VerifiedSlot { at, slot, entries } =
        verifier.verify_slot(&portable).map_err(|error| with_remedy(&error))?;
    let statement = format!(
        "after {}, slot {slot} held exactly the {} shown, and every other key of the slot was absent. \
         The proof does not cover later blocks.",
        describe_block(&at),
        plural(entries.len(), "key")
    );
    let item = |SlotEntry { key, entry }: SlotEntry| ScanItem {
        provisional: false,
        key: key.0.into(),
        expires_at_ms: entry.expires_at_ms(),
        value: Some(value_view(entry.value)),
        version: entry.version.0,
        encoding: None,
    };
    let point = ReadPoint { group: at.group, height: at.height, block_id: at.block_id };
    let mut shown = SlotView {
        slot,
        items: entries.into_iter().map(item).collect(),
        at: point,
        proof: None,
        out_of_touch: false,
    };
    shown.write_as(proof.encoding);
    compare(document, &object(&shown)?, &["proof", "encoding"])?;
    Ok(Proved::about("slot", &at, statement))
}
