//! Test fixtures: on-disk ledgers, a genesis and evidence.

use std::sync::Arc;
use witan_ledger::{BlockCommit, Entry};
use witan_storage::{LedgerStore, Options, SignedMessage, Storage, StoredEvidence};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Block, BlockId, ChainId, EngineKind, Epoch, Genesis, GroupId, Hash, Header, Key, NodeId, Outcome,
    Payload, PublicKey, Signature, ValidatorIndex,
};

/// The group that the test ledger belongs to.
pub(super) const GROUP: GroupId = GroupId(1);

/// A store with one block for each list of changes.
pub(super) fn store(folder: &std::path::Path, blocks: Vec<Vec<(Key, Option<Entry>)>>) -> LedgerStore {
    let options = Options { on_failure: Arc::new(|error| panic!("{error}")), ..Options::default() };
    let storage = Storage::open(folder, options).unwrap();
    storage.set_identity(ChainId::default()).unwrap();
    let store = storage.ledger(GROUP);
    for (height, mut changes) in (0..).zip(blocks) {
        changes.sort_by(|(one, _), (other, _)| one.cmp(other));
        let (chain, epoch) = (ChainId::default(), Epoch(1));
        let header = Header {
            chain,
            group: GROUP,
            epoch,
            height,
            tag: 0,
            parent: BlockId::default(),
            proposer: ValidatorIndex(0),
            time_ms: height,
            payload_root: Hash::ZERO,
        };
        let outcome = Outcome {
            chain,
            group: GROUP,
            epoch,
            height,
            block_id: header.id(),
            state_root: Hash::ZERO,
            receipts_root: Hash::ZERO,
            outbox_root: Hash::ZERO,
            next_epoch: None,
        };
        let block = Arc::new(Block { header, payload: Payload::default() });
        store
            .write_blocks(
                &[BlockCommit { block, outcome, receipts: Vec::new(), parties: Vec::new(), changes }],
                &[],
            )
            .unwrap();
    }
    store
}

/// Four validators; the group has the last two of them.
pub(crate) fn genesis() -> Genesis {
    let validator = |place: u8| GenesisValidator {
        name: format!("n{place}"),
        key: PublicKey([place; 32]),
        node: NodeId(Hash([place; 32])),
    };
    let of_all = |id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff);
    let some = GenesisGroup { members: Some(vec![2, 3]), ..of_all(1) };
    Genesis {
        name: "test".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: (0..4).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![of_all(0), some],
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}

/// Evidence against the member of group 1 at the given index.
pub(super) fn evidence_of(place: u16, conflict: &str, seen_ms: u64) -> StoredEvidence {
    let signed = |byte: u8| SignedMessage { message: vec![byte], signature: Signature([byte; 64]) };
    StoredEvidence {
        group: GroupId(1),
        epoch: Epoch(1),
        validator: ValidatorIndex(place),
        conflict: conflict.to_owned(),
        key: PublicKey([3; 32]),
        first: signed(1),
        second: signed(2),
        seen_ms,
    }
}
