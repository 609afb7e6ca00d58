//! Snapshots of a recovered root group.

use super::*;
use crate::configuration::{Certificate, SignedRecovery};
use witan_types::{Account, EngineKind, LogId, Recovery, Survivor};

fn seal_block(ledger: &mut Ledger<MemoryStore>, epoch: Epoch) {
    let mut block = child(ledger.tip(), ledger.tip().time_ms + 1_000, Vec::new());
    block.header.epoch = epoch;
    let commit = ledger.execute(Arc::new(block)).commit;
    let share = SealShare::sign(commit.outcome.clone(), ValidatorIndex(0), &signer());
    let signatures = QuorumSignatures::collect([(share.validator, share.signature)]);
    ledger.store_mut().apply(&commit);
    ledger.store_mut().put_seal(Seal { outcome: share.outcome, signatures });
}

#[test]
fn a_snapshot_verifies_from_genesis_across_recoveries_with_and_without_generations() {
    let (genesis, group, approver) = (network(), GroupId::ROOT, Account(signer().public()));
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), &genesis, group).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    seal_block(&mut ledger, Epoch(1));
    for (epoch, generation) in [(Epoch(3), 0), (Epoch(68), 7), (Epoch(100_000), 9)] {
        let validator = genesis.validators[0].clone();
        let members = vec![Survivor { place: ValidatorIndex(0), validator, log: LogId::GENESIS }];
        let (height, block_id) = (ledger.tip().height, ledger.tip().id());
        let recovery = Recovery { group, epoch, engine: EngineKind::Pbft, height, block_id, members };
        let mut signed =
            SignedRecovery { certificate: Certificate { recovery, approvals: Vec::new() }, generation };
        let signature = signed.approval(genesis.chain(), approver).sign(&signer()).signature;
        signed.certificate.approvals.push((approver, signature));
        ledger.impose_epoch(ledger.certify_recovery(&signed).unwrap());
        seal_block(&mut ledger, epoch);
    }
    let rules = |directory: &Directory| Rules::new(directory, group, LIFETIME_MS, Scheme::Ed25519).unwrap();
    let export: Export<Vec<u8>> = Export::build(
        (ledger.store(), 4),
        &rules(ledger.directory()),
        Default::default(),
        PART_BYTES,
        &mut |_| Ok(()),
    )
    .unwrap();
    let mut verifier = SnapshotVerifier::new(rules(&Directory::first(&genesis)), export.head()).unwrap();
    for part in parts(&export) {
        verifier.accept(part).unwrap();
    }
    let (restored, _) =
        Ledger::open(MemoryStore::from_snapshot(parts(&export), &verifier), &genesis, group).unwrap();
    assert_eq!((restored.generation(), restored.directory()), (9, ledger.directory()));

    // A replaced recovery can leave too early an end on record. The blocks above it count only as ancestors.
    let (mut early, mut head) = (rules(ledger.directory()), export.head().clone());
    early.epochs.get_mut(&Epoch(68)).unwrap().closed.as_mut().unwrap().0 = 2;
    head.links.clear();
    let above = SealedHeader {
        header: ledger.store().block_header(3).unwrap(),
        seal: ledger.store().seal(3).unwrap(),
    };
    assert_eq!(early.verify_seal(&above), Err(SnapshotError::Foreign(3)));
    let mut verifier = SnapshotVerifier::new(early, &head).unwrap();
    for part in parts(&export).into_iter().filter(|part| matches!(part, Part::History(_))) {
        verifier.accept(part).unwrap();
    }
}
