//! Known answers for the messages between replicas: `replica/vectors.txt`, one `name hex` a line. The lines are
//! append-only. To add new ones:
//!
//! ```sh
//! WITAN_WRITE_VECTORS=1 cargo test -p witan-replica --test vectors
//! ```

#![cfg(test)]

#[path = "../../types/tests/append_only/mod.rs"]
mod append_only;

use append_only::Layout;
use std::fmt::{Debug, Write as _};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use witan_ledger::configuration::{Certificate, ImposedEpoch, RecoveryRecord, SignedRecovery};
use witan_ledger::snapshot::{Head, Part, PartId, RootLink, StateChunk, Subtree};
use witan_ledger::{EpochLink, EpochRecord};
use witan_replica::Message;
use witan_replica::host::state_sync::{Holding, SyncRequest, SyncResponse};
use witan_replica::message::{BatchContents, GroupMark, Heartbeat};
use witan_types::codec::encode;
use witan_types::merkle_list::ListProof;
use witan_types::{
    Account, BatchName, Block, ChainId, Contents, EngineKind, Envelope, Epoch, GroupId, Hash, Header,
    HeldBatch, Key, Op, Outcome, Payload, QuorumSignatures, Recovery, Seal, SealShare, SealedBlock,
    SealedHeader, SecretKey, SignedTransaction, Transaction, ValidatorIndex, Wire,
};

fn key() -> SecretKey {
    SecretKey::from_seed([1; 32])
}

fn transaction() -> SignedTransaction {
    let ops = vec![Op::Put { key: Key::from("greeting"), value: b"hello".to_vec() }];
    let (chain, signer) = (ChainId(Hash([7; 32])), Account(key().public()));
    Transaction { chain, signer, salt: 5, expires_at_ms: 1_700_000_060_000, checks: vec![], ops }.sign(&key())
}

fn block() -> Block {
    let payload = Payload::default();
    let header = Header {
        chain: ChainId(Hash([7; 32])),
        group: GroupId(1),
        epoch: Epoch(1),
        height: 5,
        tag: 9,
        parent: witan_types::BlockId(Hash([3; 32])),
        proposer: ValidatorIndex(1),
        time_ms: 1_700_000_000_000,
        payload_root: payload.root(),
    };
    Block { header, payload }
}

fn share() -> SealShare {
    let header = block().header;
    let outcome = Outcome {
        chain: header.chain,
        group: header.group,
        epoch: header.epoch,
        height: header.height,
        block_id: header.id(),
        state_root: Hash([4; 32]),
        receipts_root: Hash([5; 32]),
        outbox_root: Hash([6; 32]),
        next_epoch: None,
    };
    SealShare::sign(outcome, ValidatorIndex(0), &key())
}

fn seal() -> Seal {
    let SealShare { outcome, validator, signature } = share();
    Seal { outcome, signatures: QuorumSignatures::collect([(validator, signature)]) }
}

fn envelope() -> Envelope {
    let contents =
        Contents { destination: GroupId(2), first: 3, consumed: 4, messages: vec![b"prepare".to_vec()] };
    let proof = ListProof { index: 0, length: 1, siblings: Vec::new() };
    Envelope { seal: seal(), contents, proof }
}

fn recovery() -> Box<SignedRecovery> {
    let (group, epoch, engine, block_id) =
        (GroupId::ROOT, Epoch(66), EngineKind::HotStuff, block().header.parent);
    let recovery = Recovery { group, epoch, engine, height: 4, block_id, members: Vec::new() };
    Box::new(SignedRecovery { certificate: Certificate { recovery, approvals: Vec::new() }, generation: 9 })
}

fn messages() -> Vec<(&'static str, Message)> {
    let heartbeat =
        Heartbeat { wall_ms: 1_700_000_000_001, executed: 5, sealed: 4, votes: true, reaches_quorum: false };
    vec![
        ("engine", Message::Engine(vec![1, 2, 3])),
        ("transactions", Message::Transactions(vec![transaction().into()])),
        ("accepted", Message::Accepted),
        ("shares", Message::Shares { again: true, shares: vec![share()] }),
        ("seals", Message::Seals(vec![seal()])),
        ("heartbeat", Message::Heartbeat(heartbeat)),
        ("blocks-request", Message::BlocksRequest { from: 5 }),
        ("blocks", Message::Blocks(vec![SealedBlock { block: block(), seal: seal() }])),
        ("sealed-header", Message::SealedHeader(SealedHeader { header: block().header, seal: seal() })),
        ("envelope", Message::Envelope(Arc::new(envelope()))),
        ("recovered", Message::Recovered { recovery: recovery(), seal: Some(Box::new(seal())) }),
        ("poll", Message::Poll { nonce: 7, groups: vec![GroupId(1), GroupId(2)] }),
        (
            "marks",
            Message::Marks {
                nonce: 7,
                marks: vec![GroupMark { group: GroupId(2), epoch: Hash([8; 32]), mark: 9 }],
            },
        ),
    ]
}

fn batch_and_recovery_messages() -> Vec<(&'static str, Message)> {
    let name = BatchName { digest: Hash([8; 32]), transactions: 1, bytes: 200, until_ms: 1_700_000_060_000 };
    // A branch's fields are private. These are its latest recoveries, omitted count, forks and abandonment.
    let branch = (vec![(GroupId(2), Hash([8; 32]))], 3_u64, vec![(Hash([9; 32]), 4_u32, 5_u64)], true);
    vec![
        ("batch", Message::Batch(vec![transaction().into()])),
        ("batch-held", Message::BatchHeld { name, by: ValidatorIndex(1), signature: share().signature }),
        ("batch-ready", Message::BatchReady(HeldBatch { name, held_by: seal().signatures })),
        ("batches-request", Message::BatchesRequest(vec![name.digest])),
        ("batches", Message::Batches(vec![BatchContents(vec![transaction().into()])])),
        ("recovery", Message::Recovery(Box::new(recovery().certificate))),
        ("branch", Message::Branch(borsh::from_slice(&encode(&branch)).unwrap())),
    ]
}

fn sync_requests() -> Vec<(&'static str, SyncRequest)> {
    let group = GroupId(1);
    vec![
        ("sync-ask-holdings", SyncRequest::Holdings),
        ("sync-ask-prepare", SyncRequest::Prepare { group, heights: (5, 9) }),
        ("sync-ask-head", SyncRequest::Part(group, 5, PartId::Head)),
        ("sync-ask-state", SyncRequest::Part(group, 5, PartId::State(7))),
        ("sync-ask-history", SyncRequest::Part(group, 5, PartId::History(4))),
        ("sync-ask-retain", SyncRequest::Retain(group, 5)),
        ("sync-ask-links", SyncRequest::Links(5, Epoch(3))),
    ]
}

/// Snapshot files hold these too.
fn links() -> Vec<RootLink> {
    let last = SealedHeader { header: block().header, seal: seal() };
    let (group, epoch, engine) = (GroupId::ROOT, Epoch(2), EngineKind::Pbft);
    let next = EpochRecord { group, epoch, engine, members: Vec::new(), closed: None };
    let record = RecoveryRecord { certificate: recovery().certificate, protocol: 6, proof: None };
    vec![
        RootLink::Closed(Box::new(EpochLink { closing: last.clone(), record: next })),
        RootLink::Recovered(Box::new((last.clone(), record.clone()))),
        RootLink::Generation(Box::new((last, ImposedEpoch { record, generation: 9 }))),
    ]
}

fn sync_responses() -> Vec<(&'static str, SyncResponse)> {
    let header = Header { group: GroupId::ROOT, epoch: Epoch(66), ..block().header };
    let head = Head {
        block: SealedBlock { block: Block { header, ..block() }, seal: seal() },
        keys: 3,
        links: links(),
    };
    let siblings = vec![Hash([8; 32])];
    let chunk = StateChunk { subtree: Subtree::RESERVED, markers: Vec::new(), siblings, entries: Vec::new() };
    vec![
        ("sync-holdings", SyncResponse::Holdings(vec![Holding { group: GroupId(1), floor: 2, sealed: 5 }])),
        ("sync-preparing", SyncResponse::Preparing(5)),
        ("sync-ready", SyncResponse::Ready(5)),
        ("sync-head", SyncResponse::Part(Part::Head(Box::new(head)))),
        ("sync-state", SyncResponse::Part(Part::State(chunk))),
        ("sync-unavailable", SyncResponse::Unavailable),
        ("sync-busy", SyncResponse::Busy),
        ("sync-links", SyncResponse::Links(links())),
    ]
}

fn lines<T: Wire + PartialEq + Debug>(cases: Vec<(&str, T)>) -> String {
    let mut text = String::new();
    for (name, message) in cases {
        let bytes = message.encode();
        assert_eq!(T::decode(&bytes).as_ref(), Ok(&message));
        let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        writeln!(text, "{name} {digits}").unwrap();
    }
    text
}

#[test]
fn message_encodings_match_the_vectors() {
    let text = [
        lines(messages()),
        lines(batch_and_recovery_messages()),
        lines(sync_requests()),
        lines(sync_responses()),
    ]
    .concat();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors.txt");
    append_only::check(&path, &text, Layout::CasePerLine);
}

#[test]
fn writing_vectors_adds_files_and_cases_but_never_changes_or_drops_one() {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("append-only-{}", std::process::id()));
    let write = |text, layout| append_only::compare(&path, text, layout, true);
    assert!(append_only::compare(&path, "a 00\n", Layout::CasePerLine, false).is_err() && !path.exists());
    write("a 00\n", Layout::OneCase).unwrap();
    write("a 01\n", Layout::OneCase).unwrap_err();
    write("a 00\nb 01\n", Layout::OneCase).unwrap_err();
    append_only::compare(&path, "a 00\nb 01\n", Layout::CasePerLine, false).unwrap_err();
    write("a 00,\nb 01\n", Layout::CasePerLine).unwrap();
    write("a 00,\nb 02\n", Layout::CasePerLine).unwrap_err();
    write("b 01\n", Layout::CasePerLine).unwrap_err();
    assert_eq!(fs::read_to_string(&path).unwrap(), "a 00,\nb 01\n");
    fs::remove_file(&path).unwrap();
}
