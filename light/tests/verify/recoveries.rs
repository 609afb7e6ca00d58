//! Following a recovery of the root group.

use super::*;
use crate::epochs::{block, block_by, link, record};
use witan_ledger::Member;
use witan_ledger::configuration::{Certificate, Configuration, ImposedEpoch, RecoveryRecord, RootProof};
use witan_ledger::records::Record;
use witan_types::{Account, LogId, Recovery, Survivor};

const OPERATOR: u16 = 99;

/// Block 5 of epoch 1, and a recovery from it into epoch 9 that `signer` approves.
fn recovery(signer: u16) -> (SealedHeader, ImposedEpoch) {
    let operators =
        witan_types::Operators { accounts: vec![Account(secret(OPERATOR).public())], threshold: 1 };
    let configuration = Configuration { version: 1, operators, parameters: genesis().parameters };
    let key = Record::Configuration.key();
    let entry = Entry { value: Value::Record(configuration.encode()), version: Version::default() };
    let tree = Tree::new(std::iter::empty(), 0).update([(&key, Some(entry.hash()))]);
    let base = block_by(1, 0, 1, 5, |it| it.state_root = tree.root());
    let survivor = |Member { place, validator }| Survivor {
        place,
        validator: GenesisValidator { name: format!("n{place}"), key: validator.key, node: validator.node },
        log: LogId::GENESIS,
    };
    let recovery = Recovery {
        group: GroupId::ROOT,
        epoch: Epoch(9),
        engine: EngineKind::HotStuff,
        height: 5,
        block_id: base.header.id(),
        members: record(0, 9).members.into_iter().map(survivor).collect(),
    };
    let certificate = Certificate { recovery, approvals: Vec::new() };
    let proof = Some(RootProof { entry, path: tree.prove(&key) });
    let mut imposed =
        ImposedEpoch { record: RecoveryRecord { certificate, protocol: 6, proof }, generation: 7 };
    let account = Account(secret(signer).public());
    let approval = imposed.signed().approval(genesis().chain(), account).sign(&secret(signer));
    imposed.record.certificate.approvals.push((account, approval.signature));
    (base, imposed)
}

#[test]
fn an_approved_recovery_ends_the_old_epoch_and_links_continue_after_it() {
    let (mut verifier, (base, imposed)) = (verifier(), recovery(OPERATOR));
    assert_eq!(verifier.learn_root_recovery(&base, &imposed), Ok(()));
    assert_eq!(verifier.verify_header(&block(0, 9, 6)), Ok(()));
    for outside in [block(0, 1, 6), block(0, 9, 5)] {
        assert!(matches!(verifier.verify_header(&outside), Err(LightError::OutsideEpoch { .. })));
    }
    assert_eq!(verifier.learn_root_epoch(&link(9)), Ok(true));
}

#[test]
fn a_recovery_is_refused_without_approval_or_below_a_known_end() {
    let (mut verifier, (base, imposed)) = (verifier(), recovery(OPERATOR));
    for forged in [recovery(0).1, ImposedEpoch { generation: 8, ..imposed.clone() }] {
        assert_eq!(
            verifier.learn_root_recovery(&base, &forged),
            Err(LightError::UnapprovedRecovery(Epoch(9)))
        );
    }
    verifier.learn_root_epoch(&link(1)).unwrap();
    let conflict = LightError::ConflictingEpoch(GroupId::ROOT, Epoch(1));
    assert_eq!(verifier.learn_root_recovery(&base, &imposed), Err(conflict));
}
