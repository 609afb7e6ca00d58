mod recoveries;

use super::*;
use crate::fixtures::{GENESIS_MS, child, genesis, put, transaction};
use crate::{Ledger, MemoryStore, Store, Value};
use std::sync::Arc;
use witan_types::{Genesis, Op, QuorumSignatures, Seal, SealShare, SecretKey, Transaction, ValidatorIndex};

const GROUP: GroupId = GroupId(1);
const LIFETIME_MS: u64 = 5_000;

fn signer() -> SecretKey {
    SecretKey::from_seed([7; 32])
}

fn network() -> Genesis {
    let mut genesis = genesis();
    genesis.validators[0].key = signer().public();
    genesis.parameters.max_tx_lifetime_ms = LIFETIME_MS;
    genesis
}

fn rules(genesis: &Genesis) -> Rules {
    Rules::new(&Directory::first(genesis), GROUP, LIFETIME_MS, Scheme::Ed25519).unwrap()
}

/// The transactions of one block. A third of the keys share a slot, and some are overwritten or deleted later.
fn workload(height: u64) -> Vec<Transaction> {
    let name = |n: u64| if n.is_multiple_of(3) { format!("{{hot}}{n}") } else { format!("key{n}") };
    let puts = (0..30)
        .map(|n| put(&name(height * 20 + n), &"v".repeat(1 + usize::try_from(height * n % 700).unwrap())));
    let ops = puts.chain([Op::Delete { key: name(height * 20 - 15).as_str().into() }]);
    let expires_at_ms = GENESIS_MS + height * 1_000 + LIFETIME_MS;
    ops.map(|op| Transaction { expires_at_ms, ..transaction(height, vec![], vec![op]) }).collect()
}

fn extend(ledger: &mut Ledger<MemoryStore>, transactions: Vec<Transaction>) -> usize {
    let time_ms = GENESIS_MS + (ledger.tip().height + 1) * 1_000;
    let commit = ledger.execute(Arc::new(child(ledger.tip(), time_ms, transactions))).commit;
    let share = SealShare::sign(commit.outcome.clone(), ValidatorIndex(0), &signer());
    let signatures = QuorumSignatures::collect([(share.validator, share.signature)]);
    ledger.store_mut().apply(&commit);
    ledger.store_mut().put_seal(Seal { outcome: share.outcome, signatures });
    commit.receipts.len()
}

/// A ledger with one sealed block a second.
fn chain(genesis: &Genesis, blocks: u64) -> Ledger<MemoryStore> {
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), genesis, GROUP).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    (1..=blocks).for_each(|height| assert_eq!(extend(&mut ledger, workload(height)), 31));
    ledger
}

fn export(store: &MemoryStore, height: Height, part_bytes: usize) -> Result<Export<Vec<u8>>, SnapshotError> {
    Export::build((store, height), &rules(&network()), Default::default(), part_bytes, &mut |_| Ok(()))
}

fn parts(export: &Export<Vec<u8>>) -> Vec<Part> {
    export.ids().map(|id| Part::decode(&export.part(id).unwrap().unwrap().encode()).unwrap()).collect()
}

fn verifier(export: &Export<Vec<u8>>) -> SnapshotVerifier {
    SnapshotVerifier::new(rules(&network()), export.head()).unwrap()
}

#[test]
fn a_ledger_from_a_snapshot_continues_like_the_original_and_rejects_replays() {
    let genesis = network();
    let (ahead, mut original) = (chain(&genesis, 30), chain(&genesis, 24));
    for part_bytes in [1, 3_000, PART_BYTES] {
        let export = export(ahead.store(), 24, part_bytes).unwrap();
        let mut verifier = verifier(&export);
        for part in parts(&export) {
            assert!(!verifier.is_complete());
            verifier.accept(part).unwrap();
        }
        assert!(verifier.is_complete());
        assert_eq!(verifier.oldest_receipts(), 18, "one lifetime and one block more");
        let store = MemoryStore::from_snapshot(parts(&export), &verifier);
        let (mut restored, _) = Ledger::open(store, &genesis, GROUP).unwrap();
        assert_eq!(restored.tip_outcome(), &ahead.outcome(24).unwrap());
        let with_replays = || [workload(21), workload(25)].concat();
        assert_eq!(extend(&mut restored, with_replays()), 31);
        if original.tip().height == 24 {
            extend(&mut original, with_replays());
        }
        assert_eq!(restored.tip_outcome(), original.tip_outcome());
        self::export(restored.store(), 25, part_bytes).expect("a restored ledger serves snapshots");
    }
}

#[test]
fn every_chunk_verifies_alone_and_is_within_the_size_limit() {
    let export = export(chain(&network(), 20).store(), 20, 3_000).unwrap();
    let mut depths = Vec::new();
    for part in parts(&export) {
        let Part::State(chunk) = &part else { continue };
        assert!(witan_types::codec::encoded_length(&chunk.entries) <= 3_000 + 4);
        depths.push(chunk.siblings.len());
        assert!(verifier(&export).accept(part).unwrap().is_some());
    }
    assert!(depths.iter().any(|depth| *depth < 13) && depths.iter().any(|depth| *depth > 13), "{depths:?}");
}

#[test]
fn an_altered_chunk_is_rejected() {
    let export = export(chain(&network(), 20).store(), 20, 3_000).unwrap();
    let alterations: [fn(&mut StateChunk); 9] = [
        |chunk| drop(chunk.entries.pop()),
        |chunk| chunk.entries.push(chunk.entries[0].clone()),
        |chunk| chunk.entries.push(("extra".into(), chunk.entries[0].1.clone())),
        |chunk| chunk.entries[0].1.value = Value::Counter(1),
        |chunk| chunk.entries[0].1.version.0 += 1,
        |chunk| chunk.siblings[0].0[0] ^= 1,
        |chunk| chunk.siblings.truncate(chunk.siblings.len() - 1),
        |chunk| chunk.markers[0] = None,
        |chunk| chunk.subtree = chunk.subtree.sibling(),
    ];
    let mut verifier = verifier(&export);
    for part in parts(&export) {
        let Part::State(chunk) = part else { continue };
        for (number, alter) in alterations.iter().enumerate().filter(|_| !chunk.entries.is_empty()) {
            let mut altered = chunk.clone();
            alter(&mut altered);
            assert_eq!(
                verifier.accept(Part::State(altered)),
                Err(SnapshotError::Chunk),
                "alteration {number}"
            );
        }
    }
    assert_eq!(verifier.gaps(), [Subtree::ROOT.positions()]);
}

#[test]
fn altered_history_and_foreign_heads_are_rejected() {
    let export = export(chain(&network(), 20).store(), 20, PART_BYTES).unwrap();
    let Some(Part::History(blocks)) = export.part(PartId::History(20)).unwrap() else { panic!("no history") };
    let mut verifier = verifier(&export);
    let mut reject = |alter: fn(&mut PastBlock)| {
        let mut blocks = blocks.clone();
        alter(&mut blocks[2]);
        verifier.accept(Part::History(blocks)).unwrap_err()
    };
    assert_eq!(reject(|block| drop(block.receipts.pop())), SnapshotError::Contents("receipts", 18));
    assert_eq!(reject(|block| block.sealed.header.time_ms = 0), SnapshotError::Seal(18));
    assert_eq!(reject(|block| block.sealed.seal.signatures = Default::default()), SnapshotError::Seal(18));
    assert_eq!(verifier.next_height(), Some(20), "a rejected part must leave no trace");

    let other = Genesis { name: "other".into(), ..network() };
    assert_eq!(SnapshotVerifier::new(rules(&other), export.head()).unwrap_err(), SnapshotError::Foreign(20));
    let mut head = export.head().clone();
    head.block.block.payload.batches.clear();
    let error = SnapshotVerifier::new(rules(&network()), &head).unwrap_err();
    assert_eq!(error, SnapshotError::Contents("transactions", 20));
}

#[test]
fn an_export_names_what_a_pruned_store_lacks() {
    let mut store = chain(&network(), 20).store().clone();
    store.prune(14, &Default::default());
    export(&store, 20, PART_BYTES).unwrap();
    assert_eq!(export(&store, 19, PART_BYTES).unwrap_err(), SnapshotError::Missing("seal", 13));
    assert_eq!(export(&store, 21, PART_BYTES).unwrap_err(), SnapshotError::Missing("block", 21));
    assert_eq!(store.floor(), 14);
}
