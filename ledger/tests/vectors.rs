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
use witan_ledger::configuration::{Certificate, Terms};
use witan_ledger::two_phase::{Answer, Decision, Message, Refusal};
use witan_ledger::{FailureReason, Value};
use witan_types::codec::encode;
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Account, Action, BlockId, ChangeKind, EngineKind, Epoch, GroupId, Hash, LogId, NodeId, PublicKey,
    Recovery, Signature, Survivor, TxId, ValidatorIndex,
};

fn line(name: &str, value: &impl BorshSerialize) -> String {
    let digits: String = encode(value).iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{name} {digits}\n")
}

fn protocol_2() -> Vec<String> {
    let (group, place, epoch, engine) = (GroupId(1), ValidatorIndex(4), Epoch(3), EngineKind::Pbft);
    let (key, node, log) = (PublicKey([1; 32]), NodeId(Hash([2; 32])), LogId(Hash([3; 32])));
    let (validator, account) = (GenesisValidator { name: "v4".into(), key, node }, Account(key));
    let (block_id, members) =
        (BlockId(Hash([4; 32])), vec![Survivor { place, validator: validator.clone(), log }]);
    let recovery = Recovery { group, epoch, engine, height: 9, block_id, members };
    let approvals = vec![(account, Signature([5; 64]))];
    vec![
        line("failure-not-permitted", &FailureReason::NotPermitted),
        line("failure-quota-exceeded", &FailureReason::QuotaExceeded),
        line("action-upgrade", &ChangeKind::Action(Action::Upgrade { protocol: 2 })),
        line("action-add", &Action::AddValidator { validator: validator.clone(), shards: vec![group] }),
        line("action-remove", &Action::RemoveValidator { place, evidence: Hash([6; 32]) }),
        line("action-replace", &Action::ReplaceValidator { place, validator }),
        line("action-set-members", &Action::SetMembers { group, places: vec![place] }),
        line("action-set-engine", &Action::SetEngine { group, engine }),
        line("action-recover", &Action::Recover { recovery: recovery.clone() }),
        line("action-allow-signers", &Action::AllowSigners { accounts: vec![account], allowed: true }),
        line("action-set-quota", &Action::SetQuota { account, per_minute: 600 }),
        line("action-allow-follower", &Action::AllowFollower { node, allowed: true }),
        line("action-enrol", &Action::Enrol { group, epoch, log }),
        line("message-close", &Message::Close(Box::new(Terms::of_recovery(&recovery, 2)))),
        line("message-opened", &Message::Opened { base: (9, block_id) }),
        line("message-access", &Message::Access(Action::RestrictSigners { restricted: true })),
        line("certificate", &Certificate { recovery, approvals }),
    ]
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
    let lines = [lines.as_slice(), &protocol_2()].concat();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors.txt");
    append_only::check(&path, &lines.concat(), append_only::Layout::CasePerLine);
}
