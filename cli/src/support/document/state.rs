//! What a key held.

use super::{Proved, compare, decode, describe_block, object, value_view};
use crate::support::clock::date;
use crate::support::epoch_proofs::with_remedy;
use crate::support::text::plural;
use serde_json::{Map, Value};
use witan_light::{Entry, PortableStateProof, Value as StoredValue, VerifiedBlock, VerifiedEntry, Verifier};
use witan_rpc::{Encoded as _, ProofView, ReadPoint, StateValue};

pub(super) fn verify(
    document: &Map<String, Value>,
    proof: &ProofView,
    verifier: &Verifier,
) -> Result<Proved, String> {
    let portable: PortableStateProof = decode(proof)?;
    let entry = verifier.verify_state(&portable).map_err(|error| with_remedy(&error))?;
    let at = block_of(&entry);
    let statement = describe_entry(&entry);
    compare(document, &state_as_shown(entry, proof)?, &["proof", "encoding"])?;
    Ok(Proved::about("state", &at, statement))
}

fn block_of(entry: &VerifiedEntry) -> VerifiedBlock {
    let VerifiedEntry { group, epoch, height, block_id, time_ms, .. } = *entry;
    VerifiedBlock { group, epoch, height, block_id, time_ms }
}

fn describe_entry(entry: &VerifiedEntry) -> String {
    let key = String::from_utf8_lossy(&entry.key.0);
    let held = match entry.entry.as_ref().map(|Entry { value, version }| (value, version.0)) {
        None => "held no value".to_owned(),
        Some((StoredValue::Bytes(bytes), version)) => {
            format!("held the {} shown, at version {version}", plural(bytes.len(), "byte"))
        }
        Some((StoredValue::Expiring { bytes, expires_at_ms }, version)) => format!(
            "held the {} shown, at version {version}, to expire at {}",
            plural(bytes.len(), "byte"),
            date(*expires_at_ms)
        ),
        Some((StoredValue::List(items), version)) => {
            format!("held a list of the {} shown, at version {version}", plural(items.len(), "item"))
        }
        Some((StoredValue::Counter(count), version)) => {
            format!("held the counter value {count}, at version {version}")
        }
        Some((StoredValue::Balance(balance), version)) => {
            format!("held the balance {balance}, at version {version}")
        }
        Some((StoredValue::Record(bytes), version)) => {
            format!("held a cross-shard transaction record of {} bytes, at version {version}", bytes.len())
        }
    };
    let block = describe_block(&block_of(entry));
    format!("after {block}, key {key:?} {held}. The proof does not cover later blocks.")
}

/// The document that this entry would be shown as.
fn state_as_shown(entry: VerifiedEntry, proof: &ProofView) -> Result<Map<String, Value>, String> {
    let version = entry.entry.as_ref().map_or(0, |entry| entry.version.0);
    let expires_at_ms = entry.entry.as_ref().and_then(Entry::expires_at_ms);
    let value = entry.entry.map(|Entry { value, .. }| value_view(value));
    let at = ReadPoint { group: entry.group, height: entry.height, block_id: entry.block_id };
    let mut shown = StateValue {
        key: entry.key.0.into(),
        value,
        version,
        expires_at_ms,
        encoding: None,
        at,
        proof: None,
        out_of_touch: false,
    };
    shown.write_as(proof.encoding);
    object(&shown)
}
