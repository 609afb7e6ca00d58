//! Known answers for the enums in state, receipts and messages between groups: `ledger/vectors.txt`, one `name hex` a line. The
//! lines are append-only. To add new ones:
//!
//! ```sh
//! WITAN_WRITE_VECTORS=1 cargo test -p witan-ledger --test vectors
//! ```

#[path = "../../types/tests/append_only/mod.rs"]
mod append_only;

use borsh::BorshSerialize;
use std::path::Path;
use witan_ledger::two_phase::{Answer, Decision, Message, Refusal};
use witan_ledger::{FailureReason, Value};
use witan_types::codec::encode;
use witan_types::{Hash, TxId};

fn line(name: &str, value: &impl BorshSerialize) -> String {
    let digits: String = encode(value).iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{name} {digits}\n")
}

#[test]
fn values_failures_votes_and_decisions_keep_their_encoding() {
    let (id, attempt) = (TxId(Hash([7; 32])), 2);
    let vote = |answer| Message::Vote { id, attempt, answer };
    let refuse = |refusal| vote(Answer::No { refusal });
    let decide = |decision| Message::Decision { id, attempt, decision };
    let lines = [
        line("value-bytes", &Value::Bytes(b"a".to_vec())),
        line("value-list", &Value::List(vec![b"a".to_vec()])),
        line("value-counter", &Value::Counter(-7)),
        line("value-balance", &Value::Balance(7)),
        line("value-record", &Value::Record(b"a".to_vec())),
        line("failure-check-failed", &FailureReason::CheckFailed),
        line("failure-insufficient-balance", &FailureReason::InsufficientBalance),
        line("failure-wrong-type", &FailureReason::WrongType),
        line("failure-overflow", &FailureReason::Overflow),
        line("failure-read-too-large", &FailureReason::ReadTooLarge),
        line("failure-forbidden-key", &FailureReason::ForbiddenKey),
        line("failure-not-an-operator", &FailureReason::NotAnOperator),
        line("failure-stale-version", &FailureReason::StaleVersion),
        line("failure-bad-change", &FailureReason::BadChange),
        line("vote-yes", &vote(Answer::Yes { reads: Vec::new() })),
        line("vote-conflict", &refuse(Refusal::Conflict)),
        line("vote-failed", &refuse(Refusal::Failed(FailureReason::Overflow))),
        line("vote-full", &refuse(Refusal::Full)),
        line("decision-commit", &decide(Decision::Commit)),
        line("decision-abort", &decide(Decision::Abort)),
        line("decision-give-up", &decide(Decision::GiveUp)),
        line("decision-step-back", &decide(Decision::StepBack)),
    ];
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors.txt");
    append_only::check(&path, &lines.concat(), append_only::Layout::CasePerLine);
}
