use super::*;
use std::sync::Arc;
use witan_ledger::{BlockCommit, Entry, Ledger, MemoryStore, Value, Version};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Block, EngineKind, Genesis, Hash, Header, NodeId, Payload, PublicKey, QuorumSignatures, Seal,
};

const GROUP: GroupId = GroupId(1);
const LIFETIME_MS: u64 = 5_000;

fn genesis(validators: u8) -> Genesis {
    let validator =
        |n| GenesisValidator { name: format!("n{n}"), key: PublicKey([n; 32]), node: NodeId(Hash([n; 32])) };
    Genesis {
        name: "retention".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: (1..=validators).map(validator).collect(),
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..3).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
        balances: Vec::new(),
        parameters: Parameters { max_tx_lifetime_ms: LIFETIME_MS, ..Parameters::default() },
    }
}

/// A ledger of 300 empty blocks, `interval_ms` apart, of which the last ten are not sealed.
fn chain(genesis: &Genesis, interval_ms: u64) -> MemoryStore {
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), genesis, GROUP).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    for height in 1..=300 {
        let tip = ledger.tip();
        let header = Header { height, parent: tip.id(), time_ms: tip.time_ms + interval_ms, ..tip.clone() };
        let commit = ledger.execute(Arc::new(Block { header, payload: Payload::default() })).commit;
        ledger.store_mut().apply(&commit);
        if height <= 290 {
            ledger
                .store_mut()
                .put_seal(Seal { outcome: commit.outcome.clone(), signatures: QuorumSignatures::default() });
        }
    }
    ledger.store().clone()
}

fn plan(genesis: &Genesis, store: &MemoryStore, blocks: Option<u64>, seconds: Option<u64>) -> PrunePlan {
    Retention::new(blocks, seconds.map(Duration::from_secs)).plan(
        store,
        &Directory::first(genesis),
        GROUP,
        LIFETIME_MS,
    )
}

#[test]
fn a_block_is_kept_if_either_limit_covers_it() {
    let genesis = genesis(4);
    let store = chain(&genesis, 1_000);
    let floor = |blocks, seconds| plan(&genesis, &store, blocks, seconds).floor;
    assert_eq!(floor(None, None), 0);
    assert_eq!([floor(Some(100), None), floor(None, Some(120))], [191, 170]);
    assert_eq!([floor(Some(100), Some(120)), floor(Some(200), Some(120))], [170, 91]);
    assert_eq!([floor(Some(u64::MAX), None), floor(None, Some(u64::MAX))], [0, 0]);
}

#[test]
fn a_retired_shard_ages_with_the_root_group() {
    let genesis = genesis(4);
    let shard = chain(&genesis, 1_000);
    let floor = |blocks, root_interval_ms| {
        let retention = Retention::new(blocks, Some(Duration::from_secs(120)));
        let aged = retention.for_retired(&shard, &chain(&genesis, root_interval_ms));
        aged.plan(&shard, &Directory::first(&genesis), GROUP, LIFETIME_MS).floor
    };
    assert_eq!([500, 1_100, 2_000].map(|ms| floor(None, ms)), [170, 199, 291 - PROOF_WINDOW as u64]);
    assert_eq!(floor(Some(100), 2_000), 191);
}

#[test]
fn the_proof_window_and_the_recent_proposers_are_kept() {
    let floor =
        |validators| plan(&genesis(validators), &chain(&genesis(validators), 1_000), Some(1), None).floor;
    assert_eq!(floor(4), 291 - PROOF_WINDOW as u64);
    assert_eq!(floor(60), 291 - 60 * PROPOSERS_A_MEMBER as u64);
}

#[test]
fn a_pruned_ledger_can_rebuild_its_replay_protection() {
    let genesis = genesis(4);
    let mut store = chain(&genesis, 25);
    let PrunePlan { floor, pinned } = plan(&genesis, &store, Some(1), None);
    assert_eq!(floor, 290 - LIFETIME_MS / 25 - 1);
    store.prune(floor, &pinned);
    Ledger::open(store.clone(), &genesis, GROUP).unwrap();
    assert_eq!(plan(&genesis, &store, Some(1_000), None).floor, floor, "the floor never falls");
    // The tip is ten blocks above the last seal.
    store.prune(floor + 11, &pinned);
    assert!(Ledger::open(store, &genesis, GROUP).is_err());
}

#[test]
fn seals_of_unacknowledged_messages_are_pinned() {
    let genesis = genesis(4);
    let mut store = chain(&genesis, 1_000);
    let entry = Entry { value: Value::Record(Vec::new()), version: Version::default() };
    let records = [Record::Sent(GroupId::ROOT, 7), Record::Sent(GroupId(2), 9), Record::Ended(11)];
    store.apply(&BlockCommit {
        block: store.block(300).unwrap(),
        outcome: store.outcome(300).unwrap(),
        receipts: Vec::new(),
        parties: Vec::new(),
        changes: records.map(|record| (record.key(), Some(entry.clone()))).into(),
    });
    assert_eq!(plan(&genesis, &store, Some(100), None), PrunePlan { floor: 191, pinned: [7, 9].into() });
    let root =
        Retention::new(Some(100), None).plan(&store, &Directory::first(&genesis), GroupId::ROOT, LIFETIME_MS);
    assert_eq!(root.pinned, [1, 7, 9].into());
}
