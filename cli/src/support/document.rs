//! What a document proves. Nothing it shows is believed: each field that a reader sees is compared with what the
//! proved bytes say.

mod block;
mod epoch;
pub(crate) mod evidence;
pub(crate) mod file;
mod outcome;
mod slot;
mod state;

pub(crate) use epoch::{checkpoint, learn};

use crate::support::clock::date;
use serde::Deserialize as _;
use serde_json::{Map, Value};
use witan_input::Document;
use witan_input::json::check_tokens;
use witan_input::text::excerpt;
use witan_light::{Value as StoredValue, VerifiedBlock, Verifier};
use witan_rpc::{
    AnyJson, EPOCH_PROOF_FORMAT, OUTCOME_PROOF_FORMAT, PROOF_FORMAT, ProofView, SLOT_PROOF_FORMAT, ValueView,
};
use witan_types::{Epoch, GroupId, Height, Wire};

/// The most JSON tokens in a document. A block of the smallest ops has the most: 20 for every 6 bytes of its payload.
const MAX_TOKENS: usize = 4 * witan_types::block::MAX_PAYLOAD_BYTES;

/// What was proved.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Proved {
    /// `state`, `slot`, `outcome`, `epoch`, `light`, `block`, `seal` or `evidence`.
    pub(crate) kind: &'static str,
    pub(crate) group: GroupId,
    pub(crate) epoch: Epoch,
    pub(crate) height: Height,
    /// In one sentence or two.
    pub(crate) statement: String,
    /// The epochs of other groups that it rests on too.
    pub(crate) others: Vec<(GroupId, Epoch)>,
    /// The proved transaction in its JSON form, if there is one.
    pub(crate) transaction: Option<Value>,
    /// The proved results of its contract ops. Each line starts with a line break.
    pub(crate) details: String,
}

impl Proved {
    /// A statement about one block's outcome.
    fn about(kind: &'static str, at: &VerifiedBlock, statement: String) -> Proved {
        let VerifiedBlock { group, epoch, height, .. } = *at;
        Proved {
            kind,
            group,
            epoch,
            height,
            statement,
            others: Vec::new(),
            transaction: None,
            details: String::new(),
        }
    }
}

/// Reads a document; what a JSON-RPC answer carries may be given with its envelope.
fn read(text: &str) -> Result<Map<String, Value>, String> {
    check_tokens(text, MAX_TOKENS).map_err(|flaw| flaw.message)?;
    let AnyJson(json) = Document::from_text("", text).json().map_err(|error| error.details())?;
    let Value::Object(mut document) = json else {
        return Err("expected a JSON object".into());
    };
    let has_envelope = document.contains_key("jsonrpc");
    Ok(match document.get_mut("result") {
        Some(Value::Object(result)) if has_envelope => std::mem::take(result),
        _ => document,
    })
}

/// Reads a document, and teaches the verifier the epoch proofs that it carries.
pub(crate) fn read_with_epochs(text: &str, verifier: &mut Verifier) -> Result<Map<String, Value>, String> {
    let mut document = read(text)?;
    crate::support::epoch_proofs::learn(&mut document, verifier)?;
    Ok(document)
}

/// Judges a document, by what the verifier knows and the epochs that the document itself proves.
///
/// # Errors
/// Why it proves nothing.
pub(crate) fn verify(text: &str, verifier: &mut Verifier) -> Result<Proved, String> {
    let document = read_with_epochs(text, verifier)?;
    let mut proved = verify_by_kind(&document, verifier)?;
    if verifier.lacks_retired_list() && proved.group != GroupId::ROOT {
        proved.statement += " The checkpoint has no retiredEpochs, so this holds only if no retired keys of a shard have \
            leaked; take a new one with `witan chain epoch --group 0 --json`.";
    }
    Ok(proved)
}

fn verify_by_kind(document: &Map<String, Value>, verifier: &mut Verifier) -> Result<Proved, String> {
    if document.contains_key("proof") {
        let proof = proof_of(document)?;
        match proof.format.as_str() {
            PROOF_FORMAT => state::verify(document, &proof, verifier),
            SLOT_PROOF_FORMAT => slot::verify(document, &proof, verifier),
            OUTCOME_PROOF_FORMAT => outcome::verify(document, &proof, verifier),
            EPOCH_PROOF_FORMAT => epoch::verify(document, &proof, verifier),
            other => Err(format!(
                "proof.format is {other:?}; this release reads {PROOF_FORMAT:?}, {SLOT_PROOF_FORMAT:?}, \
                 {OUTCOME_PROOF_FORMAT:?} and {EPOCH_PROOF_FORMAT:?}"
            )),
        }
    } else if document.contains_key("seal") {
        block::verify(document, verifier)
    } else if document.contains_key("epochs") {
        epoch::verify_light(document, verifier)
    } else if document.contains_key("encoded") {
        block::verify_seal(document, verifier)
    } else if document
        .get("items")
        .and_then(|items| items.get(0))
        .is_some_and(|it| it.get("conflict").is_some())
    {
        evidence::verify(document, verifier)
    } else {
        Err("the document contains no proof: create one with --prove --json on `witan state get`, `witan state slot`, `witan tx status`, \
             `witan chain epoch` or `witan chain block`, or by `witan chain light` or `witan chain seal`"
            .into())
    }
}

fn proof_of(document: &Map<String, Value>) -> Result<ProofView, String> {
    let proof = document.get("proof").unwrap_or(&Value::Null);
    let proof = ProofView::deserialize(proof).map_err(|error| format!("proof: {error}"))?;
    let encoding = proof.encoding.name();
    match document.get("encoding") {
        Some(shown) if shown != encoding => {
            Err(format!("encoding is {shown}, but proof.encoding is {encoding:?}"))
        }
        _ => Ok(proof),
    }
}

/// What the bytes of a proof say.
fn decode<T: Wire>(proof: &ProofView) -> Result<T, String> {
    T::decode(&proof.bytes).map_err(|error| format!("proof.bytes: {error}"))
}

fn value_view(value: StoredValue) -> ValueView {
    match value {
        StoredValue::Bytes(bytes) | StoredValue::Expiring { bytes, .. } | StoredValue::Record(bytes) => {
            ValueView::Bytes(bytes.into())
        }
        StoredValue::List(items) => ValueView::List(items.into_iter().map(Into::into).collect()),
        StoredValue::Counter(count) => ValueView::Counter(count),
        StoredValue::Balance(balance) => ValueView::Balance(balance),
    }
}

/// The block that a statement rests on, in words.
fn describe_block(at: &VerifiedBlock) -> String {
    let VerifiedBlock { group, epoch, height, block_id, time_ms } = at;
    format!(
        "block {height} of group {group} ({block_id}, block time {}), sealed by a quorum of the \
         group's validators in epoch {epoch}",
        date(*time_ms)
    )
}

/// Every field of `shown` but the `apart` ones must say what the proved bytes say.
fn compare(shown: &Map<String, Value>, proved: &Map<String, Value>, apart: &[&str]) -> Result<(), String> {
    for (name, value) in shown.iter().filter(|(name, _)| !apart.contains(&name.as_str())) {
        match proved.get(name) {
            Some(expected) if expected == value => {}
            Some(expected) => {
                return Err(format!(
                    "{name} is {} in the document, but {} in the proof",
                    cut(value),
                    cut(expected)
                ));
            }
            None => {
                return Err(format!("the document shows {}, which the proof does not cover", excerpt(name)));
            }
        }
    }
    Ok(())
}

/// A value's start, for an error to show.
fn cut(value: &Value) -> String {
    const SHOWN: usize = 100;
    let text = value.to_string();
    match text.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", text.get(..end).unwrap_or_default()),
        None => text,
    }
}

fn object<T: serde::Serialize>(value: &T) -> Result<Map<String, Value>, String> {
    match serde_json::to_value(value) {
        Ok(Value::Object(object)) => Ok(object),
        Ok(_) => Err("expected an object".into()),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests;
