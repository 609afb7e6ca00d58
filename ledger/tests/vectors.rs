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
use witan_ledger::configuration::{
    Certificate, ImposedEpoch, RecoveryRecord, SignedRecovery, Terms, WriteRule, WriteRules,
};
use witan_ledger::moves::{Chunk, Move, MoveMessage, Owners, Report};
use witan_ledger::shards::{ShardList, ShardMessage};
use witan_ledger::two_phase::Expiry;
use witan_ledger::two_phase::{Answer, Decision, Message, Refusal, RepairMessage};
use witan_ledger::{Entry, FailureReason, SlotMap, TransactionOutcome, Value, Version};
use witan_types::codec::encode;
use witan_types::contract::{CallCause, CallFailure, CallResult, Descriptor, address};
use witan_types::force::ForcedValue;
use witan_types::genesis::GenesisValidator;
use witan_types::{
    Account, Action, BlockId, ChangeKind, EngineKind, Epoch, GroupId, Hash, LogId, NodeId, PublicKey,
    Recovery, Signature, Survivor, TxId, ValidatorIndex,
};
use witan_types::{Check, Key, Op, SlotAssignment};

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

fn protocol_3() -> Vec<String> {
    let (source, target, key) = (GroupId(1), GroupId(2), Key::from("key"));
    let plan = Move { id: 5, source, target, slots: (1..=9).collect() };
    let entry = Entry { value: Value::Counter(6), version: Version::new(4, 3, 2) };
    let ended = vec![Expiry { keep_until_ms: 8, id: TxId(Hash([7; 32])) }];
    let chunk = Chunk { entries: vec![(key.clone(), Some(entry)), (key, None)], ended };
    let step = |name, message| line(name, &Message::Move(message));
    let report = |name, report| step(name, MoveMessage::Report(5, report));
    vec![
        line(
            "action-move-slots",
            &Action::MoveSlots { ranges: vec![SlotAssignment { first: 1, last: 9, to: target }] },
        ),
        line("action-cancel-move", &Action::CancelMove { id: 5 }),
        step("move-expect", MoveMessage::Expect(plan.clone())),
        step("move-start", MoveMessage::Start(plan.clone())),
        step("move-moved", MoveMessage::Moved(plan)),
        step("move-cancel", MoveMessage::Cancel(5)),
        step("move-thaw", MoveMessage::Thaw(5)),
        report("move-ready", Report::Ready),
        report("move-handed-over", Report::HandedOver),
        report("move-cleaned", Report::Cleaned),
        report("move-abandoned", Report::Abandoned),
        report("move-discarded", Report::Discarded),
        step("move-chunk", MoveMessage::Chunk(5, chunk)),
        step("move-received", MoveMessage::Received(5)),
        step("move-handover", MoveMessage::Handover { id: 5, digest: Hash([3; 32]), horizon_ms: 8 }),
        step("move-accepted", MoveMessage::Accepted(5)),
    ]
}

fn protocol_3_shards() -> Vec<String> {
    let (group, account) = (GroupId(4), Account(PublicKey([1; 32])));
    let ranges = || vec![SlotAssignment { first: 1, last: 9, to: GroupId(2) }];
    let step = |name, message| line(name, &Message::Shard(message));
    let owners = Owners::of(&SlotMap::from_fn(|slot| GroupId(1 + u32::from(slot >= 100))));
    vec![
        line(
            "action-add-shard",
            &Action::AddShard { group, engine: EngineKind::Pbft, places: vec![ValidatorIndex(3)] },
        ),
        line("action-drain-shard", &Action::DrainShard { group, ranges: ranges() }),
        line("action-set-rebalancer", &Action::SetRebalancer { account, max_slots: 5, interval_seconds: 6 }),
        line("action-rebalance", &Action::Rebalance { map_version: 7, ranges: ranges() }),
        step("shard-shards", ShardMessage::Shards(ShardList(vec![GroupId(1), group]))),
        step("shard-owners", ShardMessage::Owners(owners)),
        step("shard-signers", ShardMessage::Signers { page: vec![(account, true, 5)], next: Some(account) }),
        step("shard-more-signers", ShardMessage::MoreSigners(None)),
        step("shard-leave", ShardMessage::Leave(ShardList(vec![GroupId(1)]))),
        step("shard-farewell", ShardMessage::Farewell),
        step("shard-closed", ShardMessage::Closed(group)),
    ]
}

fn protocol_4() -> Vec<String> {
    let (group, suspects) = (GroupId(4), vec![ValidatorIndex(1)]);
    vec![
        line("action-set-paxos", &Action::SetEngine { group, engine: EngineKind::Paxos }),
        line("action-set-primary-backup", &Action::SetEngine { group, engine: EngineKind::PrimaryBackup }),
        line(
            "action-suspect",
            &Action::Suspect { group, epoch: Epoch(7), view: 2, suspects, has_block: true },
        ),
    ]
}

fn protocol_5() -> Vec<String> {
    let (key, prefix, account) = (|| Key::from("key"), || b"app/".to_vec(), Account(PublicKey([1; 32])));
    let answer = Answer::No { refusal: Refusal::CheckFailed(3) };
    let rules = WriteRules(vec![WriteRule { prefix: prefix(), writers: vec![account] }]);
    vec![
        line("check-at-least", &Check::AtLeast { key: key(), bound: -7 }),
        line("check-at-most", &Check::AtMost { key: key(), bound: 7 }),
        line("op-put-expiring", &Op::PutExpiring { key: key(), value: b"a".to_vec(), ttl_ms: 5_000 }),
        line("op-renew", &Op::Renew { key: key(), ttl_ms: 5_000 }),
        line("op-add-bounded", &Op::AddBounded { key: key(), delta: -1, min: 0, max: 9 }),
        line("value-expiring", &Value::Expiring { bytes: b"a".to_vec(), expires_at_ms: 8 }),
        line("failure-out-of-bounds", &FailureReason::OutOfBounds),
        line("failure-key-absent", &FailureReason::KeyAbsent),
        line("outcome-check-failed", &TransactionOutcome::CheckFailed { check: 3, aborted: true }),
        line("vote-check-failed", &Message::Vote { id: TxId(Hash([7; 32])), attempt: 2, answer }),
        line("action-allow-writer", &Action::AllowWriter { prefix: prefix(), account, allowed: true }),
        line("action-open-prefix", &Action::OpenPrefix { prefix: prefix() }),
        line("shard-write-rules", &Message::Shard(ShardMessage::WriteRules(rules))),
    ]
}

fn protocol_6() -> Vec<String> {
    let (group, place, generation) = (GroupId(1), ValidatorIndex(4), 200_000_000);
    let validator =
        GenesisValidator { name: "v4".into(), key: PublicKey([1; 32]), node: NodeId(Hash([2; 32])) };
    let members = vec![Survivor { place, validator, log: LogId(Hash([3; 32])) }];
    let (epoch, block_id) = (witan_types::generation::first_epoch(generation), BlockId(Hash([4; 32])));
    let recovery = Recovery { group, epoch, engine: EngineKind::Pbft, height: 9, block_id, members };
    let certificate = Certificate { recovery: recovery.clone(), approvals: Vec::new() };
    let record = RecoveryRecord { certificate: certificate.clone(), protocol: 6, proof: None };
    vec![
        line("action-start-generation", &Action::StartGeneration { recovery, generation }),
        line("action-set-spares", &Action::SetSpares { group, limited: true, places: vec![place] }),
        line("signed-recovery", &SignedRecovery { certificate, generation }),
        line("imposed-epoch", &ImposedEpoch { record, generation }),
        line("action-set-open-budget", &Action::SetOpenBudget { bytes_per_minute: 1 << 20 }),
        line("open-budget", &witan_ledger::configuration::OpenBudget::new(1 << 20).charged(3, 5)),
    ]
}

fn protocol_6_contracts() -> Vec<String> {
    let (account, contract) = (Account(PublicKey([1; 32])), Account(PublicKey([2; 32])));
    let (code, input, fuel) = (|| b"code".to_vec(), || b"in".to_vec(), 50_000);
    let failure = CallFailure { op: 2, cause: CallCause::Rejected, code: 7 };
    let answer = Answer::No { refusal: Refusal::CallFailed(failure) };
    let result =
        CallResult { fuel_used: 9, output: b"out".to_vec(), first_event: 4, events: vec![b"e".to_vec()] };
    let causes: Vec<(CallCause, &str)> = CallCause::ALL.iter().take(16).map(|it| (*it, it.name())).collect();
    vec![
        line("op-deploy", &Op::Deploy { salt: 5, code: code(), admin: Some(account), input: input(), fuel }),
        line("op-upgrade", &Op::Upgrade { contract, code: code(), admin: None, input: input(), fuel }),
        line(
            "op-call",
            &Op::Call { contract, method: "run".into(), input: input(), fuel, deposit: 3, withdraw: 4 },
        ),
        line("contract-address", &address(&account, 5)),
        line(
            "contract-descriptor",
            &Descriptor { abi: 1, code_hash: Hash([3; 32]), code_bytes: 4, admin: Some(account) },
        ),
        line("call-result", &result),
        line("call-causes", &causes),
        line("failure-call-failed", &FailureReason::CallFailed),
        line("outcome-call-failed", &TransactionOutcome::CallFailed { failure, aborted: true }),
        line("vote-call-failed", &Message::Vote { id: TxId(Hash([7; 32])), attempt: 2, answer }),
    ]
}

fn protocol_6_three_phase() -> Vec<String> {
    use witan_ledger::two_phase::{
        Attempt, AttemptRecord, CoordinatorStage, ParticipantStage, ThreePhaseMessage, VerdictRecord,
    };
    let (coordinator, participants) = (GroupId(1), || vec![GroupId(2), GroupId(4)]);
    let attempt = || Attempt {
        id: TxId(Hash([7; 32])),
        number: 2,
        coordinator,
        participants: participants(),
        has_reads: true,
    };
    let (case, commits, height) = (attempt().case(), true, 9);
    let step = |name, message| line(name, &Message::ThreePhase(message));
    let (is_precommitted, has_appealed, has_verdict, appeal_at_ms) = (true, false, false, Some(8));
    let (appellant, unsent, unconfirmed) = (GroupId(2), vec![coordinator], participants());
    vec![
        line("check-three-phase", &Check::ThreePhase),
        step("three-phase-precommit", ThreePhaseMessage::Precommit(case)),
        step("three-phase-acknowledge", ThreePhaseMessage::Acknowledge(case)),
        step("three-phase-appeal", ThreePhaseMessage::Appeal { attempt: attempt(), commits }),
        step("three-phase-postponed", ThreePhaseMessage::Postponed { case, behind: GroupId(2) }),
        step("three-phase-verdict", ThreePhaseMessage::Verdict { attempt: attempt(), commits }),
        step("three-phase-decline", ThreePhaseMessage::Decline(case)),
        step("three-phase-confirm", ThreePhaseMessage::Confirm { case, has_ended: true }),
        line(
            "stage-precommitted",
            &CoordinatorStage::Precommitted { taken_at_ms: 8, votes: Vec::new(), awaited: participants() },
        ),
        line("stage-ended", &ParticipantStage::Ended { commits, has_reads: false, height }),
        line(
            "attempt-record",
            &AttemptRecord {
                attempt: attempt(),
                is_precommitted,
                has_appealed,
                has_verdict,
                postponed_for: Some(GroupId(2)),
                appeal_at_ms,
                height,
            },
        ),
        line(
            "verdict-record",
            &VerdictRecord {
                attempt: attempt(),
                appellant,
                commits,
                is_final: true,
                height,
                unsent,
                unconfirmed,
            },
        ),
    ]
}

fn protocol_7_repairs() -> Vec<String> {
    let (group, other, outgoing, incoming, id) = (GroupId(1), GroupId(2), 3, 4, TxId(Hash([7; 32])));
    let resume = RepairMessage::Resume { other, epoch: Epoch(5), outgoing, incoming };
    vec![
        line(
            "action-repair-channels",
            &Action::RepairChannels { group, other, outgoing, incoming, commits: vec![id] },
        ),
        line("repair-commit", &Message::Repair(RepairMessage::Commit { coordinator: other, ids: vec![id] })),
        line("repair-resume", &Message::Repair(resume)),
        line("repair-inquire", &Message::Repair(RepairMessage::Inquire { id, attempt: 2, consumed: 6 })),
    ]
}

fn protocol_6_force() -> Vec<String> {
    let force = |value| Op::Force { key: "k".into(), value };
    let (contract, admin) = (Account(PublicKey([2; 32])), Some(Account(PublicKey([1; 32]))));
    vec![
        line("op-force-bytes", &force(ForcedValue::Bytes(b"a".to_vec()))),
        line("op-force-list", &force(ForcedValue::List(vec![b"a".to_vec()]))),
        line("op-force-counter", &force(ForcedValue::Counter(-7))),
        line("op-force-expiring", &force(ForcedValue::Expiring { bytes: b"a".to_vec(), ttl_ms: 9 })),
        line("op-force-contract", &Op::ForceContract { contract, code: b"code".to_vec(), admin }),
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
    let lines = [
        lines.as_slice(),
        &protocol_2(),
        &protocol_3(),
        &protocol_3_shards(),
        &protocol_4(),
        &protocol_5(),
        &protocol_6(),
        &protocol_6_contracts(),
        &protocol_6_force(),
        &protocol_6_three_phase(),
        &protocol_7_repairs(),
    ]
    .concat();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors.txt");
    append_only::check(&path, &lines.concat(), append_only::Layout::CasePerLine);
}
