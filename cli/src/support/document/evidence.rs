//! Evidence of equivocation, as `witan chain evidence --json` prints it.

use super::Proved;
use serde::Deserialize as _;
use serde_json::{Map, Value};
use witan_light::Verifier;
use witan_node::equivocation;
use witan_rpc::{EvidencePage, EvidenceView, SignedMessageView};
use witan_types::{Hash, PublicKey, Signature, Signed, sha256};

/// Verifies every item of a document, and returns them.
pub(crate) fn items(document: &Map<String, Value>, verifier: &Verifier) -> Result<Vec<EvidenceView>, String> {
    let page = EvidencePage::deserialize(document).map_err(|error| error.to_string())?;
    for (index, item) in page.items.iter().enumerate() {
        verify_item(item, verifier).map_err(|why| format!("items[{index}]: {why}"))?;
    }
    Ok(page.items)
}

fn verify_item(item: &EvidenceView, verifier: &Verifier) -> Result<(), String> {
    let EvidenceView { group, epoch, validator, .. } = *item;
    verifier.check_not_retired(group, epoch).map_err(|error| error.to_string())?;
    let member = verifier.member(group, epoch, validator);
    let member = member
        .ok_or_else(|| format!("epoch {epoch} of group {group} is unknown or has no member {validator}"))?;
    if (member.key, member.name.as_slice()) != (PublicKey(item.key.0), item.name.as_bytes()) {
        return Err(format!("member {validator} of group {group} has another key or name in epoch {epoch}"));
    }
    let signed = |view: &SignedMessageView| -> Result<Signed, String> {
        let signature = view.signature.as_slice().try_into().map_err(|_| "a signature must have 64 bytes")?;
        Ok(Signed { key: member.key, message: view.message.clone(), signature: Signature(signature) })
    };
    let proven =
        equivocation::verify(&signed(&item.first)?, &signed(&item.second)?).map_err(|it| it.to_string())?;
    if (proven.chain, proven.group, proven.epoch) != (verifier.chain(), group, epoch) {
        return Err("the messages belong to another chain, group or epoch".into());
    }
    if proven.conflict != item.conflict {
        return Err(format!("the messages prove {:?}, not {:?}", proven.conflict, item.conflict));
    }
    Ok(())
}

/// The hash by which a removal cites an item. It does not depend on the order of the messages.
pub(crate) fn hash(item: &EvidenceView) -> Hash {
    let [one, other] = [&item.first, &item.second].map(|signed| sha256(&[&signed.message]));
    sha256(&[b"witan evidence", &item.key.0, &one.min(other).0, &one.max(other).0])
}

pub(super) fn verify(document: &Map<String, Value>, verifier: &Verifier) -> Result<Proved, String> {
    let items = items(document, verifier)?;
    let first = items.first().ok_or("the document lists no evidence")?;
    let sentence = |item: &EvidenceView| {
        let EvidenceView { name, key, conflict, epoch, group, .. } = item;
        format!(
            "validator {name} (key {key}) signed {conflict} in epoch {epoch} of group {group}, evidence {}",
            hash(item)
        )
    };
    let statement = items.iter().map(sentence).collect::<Vec<_>>().join("; ") + ".";
    let (group, epoch) = (first.group, first.epoch);
    Ok(Proved {
        kind: "evidence",
        group,
        epoch,
        height: 0,
        statement,
        others: Vec::new(),
        transaction: None,
        details: String::new(),
    })
}
