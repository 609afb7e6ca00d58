//! How a transaction ended in every group it touches.

use super::{Proved, compare, decode, describe_block, object, value_view};
use crate::support::epoch_proofs::with_remedy;
use crate::support::outcome::describe_calls;
use crate::support::text::plural;
use serde_json::{Map, Value};
use witan_ledger::{PortableOutcome, Read, TransactionOutcome};
use witan_light::{VerifiedBlock, VerifiedOutcome, Verifier};
use witan_rpc::{
    BlockTransactions, Encoded as _, Phase, PhaseView, ProofView, ReadView, TransactionResult,
    TransactionState, TxStatusView,
};

pub(super) fn verify(
    document: &Map<String, Value>,
    proof: &ProofView,
    verifier: &Verifier,
) -> Result<Proved, String> {
    let portable: PortableOutcome = decode(proof)?;
    let outcome = verifier.verify_outcome(&portable).map_err(|error| with_remedy(&error))?;
    let mut shown = as_shown(&outcome);
    shown.write_as(proof.encoding);
    compare(&without_message(document.clone()), &without_message(object(&shown)?), &["proof", "encoding"])?;
    let details = shown.result.as_ref().map_or(String::new(), |result| describe_calls(result, false));
    let transaction = outcome.transaction.clone().map(|signed| BlockTransactions::full([signed]));
    let transaction = match transaction.map(|list| serde_json::to_value(&list)) {
        Some(Ok(Value::Array(list))) => list.into_iter().next(),
        _ => None,
    };
    let others = outcome.parts.iter().map(|part| (part.group, part.epoch)).collect();
    Ok(Proved { others, transaction, details, ..Proved::about("outcome", &outcome.at, describe(&outcome)) })
}

/// The wording of a failure is no part of the proof, and differs between releases.
fn without_message(mut document: Map<String, Value>) -> Map<String, Value> {
    if let Some(Value::Object(failed)) = document.get_mut("result").and_then(|it| it.get_mut("failedCall")) {
        failed.remove("message");
    }
    document
}

fn describe(outcome: &VerifiedOutcome) -> String {
    let VerifiedOutcome { at, receipt, transaction, parts, .. } = outcome;
    let verb = if receipt.outcome.is_abort() { "aborted" } else { "failed" };
    let how = receipt
        .outcome
        .reason()
        .map_or("committed".into(), |reason| format!("{verb} ({reason}) without any effect"));
    let ops = transaction.as_ref().map_or(String::new(), |signed| {
        let ops = plural(signed.transaction.ops.len(), "op");
        format!(", signed by {}, with {ops},", signed.transaction.signer)
    });
    let mut text = format!("transaction {}{ops} {how} in {}.", receipt.id, describe_block(at));
    let commits = matches!(receipt.outcome, TransactionOutcome::Applied { .. });
    for VerifiedBlock { group, epoch, height, block_id, .. } in parts {
        let did = if commits { "Its part is visible" } else { "It had no effect and held no locks" };
        text += &format!(
            " {did} in group {group} as of block {height} ({block_id}), sealed by a quorum of its \
             validators in epoch {epoch}."
        );
    }
    let (_, result) = ended(outcome);
    if result.reads.len() > result.calls.len() && !parts.is_empty() {
        text += " The versions of keys that it wrote at a participant are provisional.";
    }
    text
}

/// The document that this outcome would be shown as.
fn as_shown(outcome: &VerifiedOutcome) -> TxStatusView {
    let VerifiedOutcome { at, receipt, parts, .. } = outcome;
    let (status, result) = ended(outcome);
    let (own, other) = match status {
        TransactionState::Committed => (Phase::Committed, Phase::Applied),
        TransactionState::Failed => (Phase::Failed, Phase::Released),
        _ => (Phase::Aborted, Phase::Released),
    };
    let mut phases = Vec::new();
    if !parts.is_empty() {
        phases.push(PhaseView { group: at.group, phase: own, height: Some(at.height) });
        phases.extend(parts.iter().map(|part| PhaseView { group: part.group, phase: other, height: None }));
    }
    TxStatusView {
        result: Some(result),
        group: Some(at.group),
        height: Some(at.height),
        sealed: true,
        applied: true,
        phases,
        ..TxStatusView::outside_blocks(receipt.id, status)
    }
}

fn ended(verified: &VerifiedOutcome) -> (TransactionState, TransactionResult) {
    let outcome = &verified.receipt.outcome;
    let (reason, failed_check) = (outcome.reason().map(str::to_owned), verified.failed_check);
    let (state, reads) = match outcome {
        TransactionOutcome::Applied { reads } => {
            (TransactionState::Committed, reads.iter().cloned().map(read_view).collect())
        }
        _ if outcome.is_abort() => (TransactionState::Aborted, Vec::new()),
        _ => (TransactionState::Failed, Vec::new()),
    };
    let failed_call = outcome.failed_call().map(Into::into);
    (state, TransactionResult { reason, reads, failed_check, failed_call, calls: Vec::new() }.with_calls())
}

fn read_view(read: Read) -> ReadView {
    let version = read.entry.as_ref().map_or(0, |entry| entry.version.0);
    let expires_at_ms = read.entry.as_ref().and_then(|entry| entry.expires_at_ms());
    let value = read.entry.map(|entry| value_view(entry.value));
    ReadView { key: read.key.0.into(), value, version, expires_at_ms, encoding: None, provisional: None }
}
