//! The snapshots from which a whole network can be recovered.

use super::{Network, add, markers};
use crate::export::{CutError, Recoverable, RecoveryCheck, check_head};
use crate::fixtures;
use crate::snapshot::{Head, Part, StateChunk, Subtree};
use std::sync::Arc;
use witan_types::genesis::GenesisGroup;
use witan_types::{
    Action, EngineKind, Epoch, Genesis, GroupId, Hash, Header, LogId, QuorumSignatures, Recovery, Seal,
    SealedBlock, Survivor, ValidatorIndex,
};

/// The parts of a group after one more block.
fn snapshot(network: &mut Network, id: u32) -> [Part; 2] {
    let commit = network.block(id, Vec::new()).commit;
    let seal = Seal { outcome: commit.outcome.clone(), signatures: QuorumSignatures::default() };
    let block = SealedBlock { block: Arc::unwrap_or_clone(Arc::clone(&commit.block)), seal };
    let entries = network.entries(id);
    let markers = markers(GroupId(id), &entries, network.ledger(0).directory());
    [
        Part::Head(Box::new(Head { block, keys: 0, links: Vec::new() })),
        Part::State(StateChunk { subtree: Subtree::ROOT, markers, siblings: Vec::new(), entries }),
    ]
}

fn check(groups: &[[Part; 2]]) -> Result<Recoverable, CutError> {
    let listed = (0..4).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect();
    let mut check = RecoveryCheck::new(&Genesis { groups: listed, ..fixtures::genesis() });
    for (group, parts) in (0..).map(GroupId).zip(groups) {
        parts.iter().try_for_each(|part| check.add(group, part))?;
    }
    check.finish()
}

#[test]
fn a_recovery_needs_every_group_and_accepts_locks_and_a_move() {
    let mut network = Network::start();
    let stale = snapshot(&mut network, 1);
    network.move_all(3, 2);
    network.run(1, vec![add(&network.key(1, "from"), -1), add(&network.key(2, "to"), 1)]);
    network.cut.insert((2, 1));
    network.round();
    let mut groups = [0, 1, 2, 3].map(|id| snapshot(&mut network, id));
    let found = check(&groups).unwrap();
    assert_eq!((found.prepared, found.directory.active_moves().count()), (1, 1));
    assert_eq!((found.authority.accounts, found.authority.threshold), (vec![network.signer()], 1));
    assert_eq!(check(&groups[..3]).unwrap_err(), CutError::MissingGroup(GroupId(3)));
    assert_eq!(check(&[]).unwrap_err(), CutError::MissingGroup(GroupId::ROOT));
    groups[1] = stale;
    assert_eq!(check(&groups).unwrap_err(), CutError::Ahead(GroupId(2), GroupId(1)));
}

#[test]
fn a_shard_must_be_at_the_base_of_a_pending_recovery() {
    let (mut network, group) = (Network::start(), GroupId(1));
    let [below, base] = [1, 1].map(|id| snapshot(&mut network, id));
    let (tip, before) = (network.ledger(1).tip().clone(), Arc::clone(network.ledger(0).directory()));
    let validator = fixtures::genesis().validators[0].clone();
    let members = vec![Survivor { place: ValidatorIndex(0), validator, log: LogId(Hash([1; 32])) }];
    let (epoch, engine) = (Epoch(tip.epoch.0 + 1), EngineKind::HotStuff);
    let recovery = Recovery { group, epoch, engine, height: tip.height, block_id: tip.id(), members };
    network.enact(Action::Recover { recovery });
    let mut groups = [0, 1, 2, 3].map(|id| snapshot(&mut network, id));
    assert_eq!(check(&groups).unwrap_err(), CutError::Discarded(group));
    groups[1] = below;
    assert_eq!(check(&groups).unwrap_err(), CutError::Ahead(GroupId::ROOT, group));
    groups[1] = base;
    check(&groups).unwrap();
    let recovered = Header { epoch, height: tip.height + 1, ..tip };
    assert_eq!(check_head(network.ledger(0).directory(), &recovered), Ok(()));
    assert_eq!(check_head(&before, &recovered), Err(CutError::Ahead(group, GroupId::ROOT)));
}
