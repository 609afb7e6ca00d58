//! These tests run a real ledger on RocksDB. They cover restarts from tree checkpoints, snapshot export and install,
//! and receipts that refer to stored values instead of copying them.

use crate::prune::copy_database;
use std::path::Path;
use std::sync::Arc;
use witan_ledger::snapshot::{Export, Part, RootLink, Rules, SnapshotVerifier};
use witan_ledger::{BlockCommit, Directory, EpochLink, EpochRecord, Ledger, MemoryStore, Store as _};
use witan_storage::snapshot_file::{Manifest, SnapshotReader, SnapshotWriter};
use witan_storage::{LedgerDb, LedgerStore, ListPlace, Options};
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Action, Batch, Block, Change, ChangeKind, EngineKind, Epoch, Genesis, GroupId, Hash, Header,
    Height, Key, NodeId, Op, Payload, QuorumSignatures, Scheme, Seal, SealShare, SealedHeader, SecretKey,
    Transaction, ValidatorIndex, Wire as _, sha256,
};

pub(crate) const GROUP: GroupId = GroupId(1);
const LIFETIME_MS: u64 = 5_000;

fn key() -> SecretKey {
    SecretKey::from_seed([1; 32])
}

fn genesis() -> Genesis {
    Genesis {
        name: "snapshots".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: vec![GenesisValidator {
            name: "n0".into(),
            key: key().public(),
            node: NodeId(Hash([1; 32])),
        }],
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..3).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)).collect(),
        balances: Vec::new(),
        parameters: Parameters { max_tx_lifetime_ms: LIFETIME_MS, ..Parameters::default() },
    }
}

fn rules() -> Rules {
    Rules::new(&Directory::first(&genesis()), GROUP, LIFETIME_MS, Scheme::Ed25519).unwrap()
}

pub(crate) fn open(dir: &Path) -> LedgerDb {
    let options =
        Options { on_failure: Arc::new(|error| panic!("{error}")), resident_keys: 100, ..Options::default() };
    LedgerDb::open(dir, genesis().chain(), options).unwrap()
}

/// A key that belongs to group 1, the group under test. The `{b}` prefix determines the key's group.
pub(crate) fn own(name: impl std::fmt::Display) -> Key {
    Key(format!("{{b}}{name}").into_bytes())
}

pub(crate) fn noise(seed: u64, bytes: usize) -> Vec<u8> {
    (0_u32..).flat_map(|n| sha256(&[&seed.to_be_bytes(), &n.to_be_bytes()]).0).take(bytes).collect()
}

/// The transactions of one block, which write, delete and read keys. The first transaction is cross-shard, and the
/// other shard never answers it. Because it stays pending, the ledger records it under internal keys, and pruning must
/// keep its block's seal (the quorum-signed execution result).
fn workload(height: Height) -> Vec<Vec<Op>> {
    let (put, get) = (|key, seed| Op::Put { key, value: noise(seed, 200) }, |key| Op::Get { key });
    let append = |seed| Op::Append { key: own("list"), item: noise(seed, 100) };
    vec![
        vec![put(own(format!("x{height}")), 0), put(Key::from("a"), 0)],
        (0..10).map(|n| put(own(height * 7 + n), height)).collect(),
        vec![Op::Delete { key: own(height * 7 - 5) }, get(own(10)), get(own("hot")), get(own("list"))],
        vec![put(own("hot"), height), get(own("hot")), append(height), get(own("list"))],
        vec![put(own("hot"), height + 1_000), get(own("hot")), append(height + 1_000), get(own("list"))],
    ]
}

pub(crate) fn execute<S: witan_ledger::Store>(
    ledger: &mut Ledger<S>,
    all: Vec<Vec<Op>>,
) -> (Arc<BlockCommit>, Seal) {
    let (tip, signer, chain) = (ledger.tip().clone(), Account(key().public()), genesis().chain());
    let (height, time_ms) = (tip.height + 1, tip.time_ms + 1_000);
    let sign = |(salt, ops)| {
        let expires_at_ms = time_ms + LIFETIME_MS;
        Transaction { chain, signer, salt, expires_at_ms, checks: Vec::new(), ops }.sign(&key())
    };
    let batch = (!all.is_empty()).then(|| Batch::of((0..).zip(all).map(sign)));
    let payload = Payload { batches: batch.into_iter().collect(), envelopes: Vec::new() };
    let epoch = ledger.next_epoch().map_or(tip.epoch, |next| next.epoch());
    let header = Header { epoch, height, time_ms, parent: tip.id(), payload_root: payload.root(), ..tip };
    let commit = ledger.execute(Arc::new(Block { header, payload })).commit;
    let share = SealShare::sign(commit.outcome.clone(), ValidatorIndex(0), &key());
    let signatures = QuorumSignatures::collect([(share.validator, share.signature)]);
    (commit, Seal { outcome: share.outcome, signatures })
}

pub(crate) fn ledger(store: &LedgerStore) -> Ledger<LedgerStore> {
    let (ledger, first) = Ledger::open(store.clone(), &genesis(), GROUP).unwrap();
    store.write_blocks(first.as_slice(), &[]).unwrap();
    ledger
}

pub(crate) fn append(ledger: &mut Ledger<LedgerStore>, all: Vec<Vec<Op>>) -> Arc<BlockCommit> {
    let (commit, seal) = execute(ledger, all);
    ledger.store().write_blocks(&[Arc::clone(&commit)], &[seal]).unwrap();
    ledger.flushed(commit.outcome.height);
    commit
}

fn grow(ledger: &mut Ledger<LedgerStore>, tip: Height) {
    (ledger.tip().height + 1..=tip).for_each(|height| drop(append(ledger, workload(height))));
}

/// An in-memory store with the blocks of [`workload`] up to `tip`.
fn model(tip: Height) -> MemoryStore {
    model_of(tip, workload)
}

pub(crate) fn model_of(tip: Height, workload: fn(Height) -> Vec<Vec<Op>>) -> MemoryStore {
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), &genesis(), GROUP).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    for height in 1..=tip {
        let (commit, seal) = execute(&mut ledger, workload(height));
        ledger.store_mut().apply(&commit);
        ledger.store_mut().put_seal(seal);
    }
    ledger.store().clone()
}

fn export(store: &dyn witan_ledger::Store, height: Height) -> Vec<Part> {
    let export =
        Export::<Vec<u8>>::build((store, height), &rules(), Default::default(), 4_000, &mut |_| Ok(()))
            .unwrap();
    export.ids().map(|id| export.part(id).unwrap().unwrap()).collect()
}

/// Installs the first `count` parts, and finishes the install if no part remains.
fn install(store: &LedgerStore, parts: &[Part], count: usize) {
    let Part::Head(head) = &parts[0] else { panic!("the head comes first") };
    let mut verifier = SnapshotVerifier::new(rules(), head).unwrap();
    let mut installer = store.begin_install(&rules(), (**head).clone()).unwrap();
    for part in &parts[1..count] {
        installer.add(verifier.accept(part.clone()).unwrap().unwrap()).unwrap();
    }
    if count == parts.len() {
        installer.finish(&verifier).unwrap();
    }
}

pub(crate) fn prune(store: &LedgerStore, floor: Height) {
    while store.prune_step(floor, &(0..floor).collect()).unwrap() < floor {}
}

pub(crate) fn assert_matches(store: &LedgerStore, model: &MemoryStore) {
    let tip = model.tip().unwrap();
    assert_eq!(ledger(store).tip_outcome(), &model.outcome(tip).unwrap());
    assert_eq!(export(&store.snapshot(), tip), export(model, tip));
    model.visit_entries(&mut |key, entry| {
        assert!(key.is_reserved() || store.entry_at(&key, tip) == Some(entry), "{key:?}");
    });
    for height in store.oldest_receipts()..=tip {
        assert_eq!(store.receipts(height), model.receipts(height), "height {height}");
        for receipt in model.receipts(height) {
            assert_eq!(store.find_transaction(&receipt.id), Some((height, receipt)));
        }
    }
}

/// A store that fails the test if opening the ledger scans the whole state.
#[derive(Debug)]
struct NoScan(LedgerStore);

impl witan_ledger::Store for NoScan {
    fn visit_entries(&self, _: &mut dyn FnMut(Key, witan_ledger::Entry)) {
        panic!("the tree was rebuilt from the whole state");
    }
    fn visit_reserved(
        &self,
        from: &Key,
        visit: &mut dyn FnMut(Key, witan_ledger::Entry) -> std::ops::ControlFlow<()>,
    ) {
        self.0.visit_reserved(from, visit);
    }
    fn visit_block_changes(
        &self,
        height: Height,
        visit: &mut dyn FnMut(Key, Option<witan_ledger::Entry>),
    ) -> bool {
        self.0.visit_block_changes(height, visit)
    }
    fn paging(&self) -> Option<witan_ledger::Paging> {
        self.0.paging()
    }
    fn tip(&self) -> Option<Height> {
        self.0.tip()
    }
    fn entry(&self, key: &Key) -> Option<witan_ledger::Entry> {
        self.0.entry(key)
    }
    fn block(&self, height: Height) -> Option<Arc<Block>> {
        self.0.block(height)
    }
    fn block_header(&self, height: Height) -> Option<Header> {
        self.0.header(height)
    }
    fn outcome(&self, height: Height) -> Option<witan_types::Outcome> {
        self.0.outcome(height)
    }
    fn seal(&self, height: Height) -> Option<Seal> {
        self.0.seal(height)
    }
    fn sealed_tip(&self) -> Height {
        self.0.sealed_tip()
    }
    fn receipts(&self, height: Height) -> Vec<witan_ledger::Receipt> {
        self.0.receipts(height)
    }
    fn find_transaction(&self, id: &witan_types::TxId) -> Option<(Height, witan_ledger::Receipt)> {
        self.0.find_transaction(id)
    }
}

fn open_without_scan(store: &LedgerStore) -> Ledger<NoScan> {
    Ledger::open(NoScan(store.clone()), &genesis(), GROUP).unwrap().0
}

fn checkpoint(ledger: &Ledger<LedgerStore>) {
    let (height, tree) = ledger.proofs().newest_tree();
    assert!(ledger.store().save_checkpoint(height, tree).unwrap());
}

#[test]
fn a_restart_applies_only_the_changes_after_the_checkpoint() {
    let dir = tempfile::tempdir().unwrap();
    // Each round saves a checkpoint at height `saved`, then executes up to `tip`, which evicts and frees tree pages. It
    // then closes the store without saving another checkpoint, as a crash would.
    for (saved, tip) in [(30, 30), (40, 70), (75, 100)] {
        let store = open(dir.path()).ledger(GROUP);
        let mut ledger = ledger(&store);
        grow(&mut ledger, saved);
        checkpoint(&ledger);
        grow(&mut ledger, tip);
        drop((ledger, store));
        let store = open(dir.path()).ledger(GROUP);
        assert_eq!(store.checkpoint_height(), Some(saved));
        store.verify_checkpoint().unwrap();
        let reopened = open_without_scan(&store);
        let (root, entry) =
            (reopened.tip_outcome().state_root, store.entry(&own(10)).map(|entry| entry.hash()));
        assert!(reopened.proofs().prove(tip, &own(10)).unwrap().verify(&root, &own(10), entry));
    }
}

#[test]
fn an_unusable_checkpoint_is_replaced_by_a_rebuild() {
    let damages: [fn(&Path, &LedgerStore); 3] = [
        |dir, _| std::fs::write(dir.join("ledger/trees/group-1.index"), "witan-tree-1\nbroken").unwrap(),
        |dir, _| std::fs::write(dir.join("ledger/trees/group-1.pages"), "").unwrap(),
        |_, store| prune(store, 13),
    ];
    for damage in damages {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path()).ledger(GROUP);
        let mut ledger = ledger(&store);
        grow(&mut ledger, 10);
        checkpoint(&ledger);
        grow(&mut ledger, 20);
        // Close the store before damaging its files, because a background write could otherwise undo the damage.
        drop((ledger, store));
        let store = open(dir.path()).ledger(GROUP);
        damage(dir.path(), &store);
        drop(store);
        let store = open(dir.path()).ledger(GROUP);
        assert_eq!(store.checkpoint_height(), None);
        assert_matches(&store, &model(20));
    }
}

#[test]
fn the_state_of_a_recent_height_is_exported_with_its_reserved_keys() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path()).ledger(GROUP);
    grow(&mut ledger(&store), 30);
    for height in [1, 17, 29] {
        assert_eq!(export(&store.snapshot(), height), export(&model(height), height), "height {height}");
    }
}

#[test]
fn an_install_replaces_a_group_and_an_interrupted_one_leaves_it_empty() {
    let (dir, parts) = (tempfile::tempdir().unwrap(), export(&model(40), 40));
    grow(&mut ledger(&open(dir.path()).ledger(GROUP)), 12);
    for count in [1, parts.len() - 1] {
        install(&open(dir.path()).ledger(GROUP), &parts, count);
        let store = open(dir.path()).ledger(GROUP);
        assert_eq!(
            (store.tip(), store.floor(), store.seal(40), store.entry(&own(10))),
            (None, 0, None, None)
        );
        grow(&mut ledger(&store), 12);
    }
    let store = open(dir.path()).ledger(GROUP);
    install(&store, &parts, parts.len());
    assert_eq!([store.floor(), store.oldest_receipts(), store.oldest_changes()], [40, 34, 41]);
    assert_eq!(store.transactions(None, ListPlace { height: 40, place: u32::MAX }, 9), []);
    assert_eq!(open_without_scan(&store).tip().height, 40);
    assert_matches(&store, &model(40));
    grow(&mut ledger(&store), 60);
    assert_matches(&store, &model(60));
    prune(&store, 50);
    assert_eq!((store.oldest_receipts(), store.receipts(36)), (50, Vec::new()));
    assert_matches(&store, &model(60));
}

#[test]
fn reads_of_large_values_take_little_space_and_survive_pruning() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path());
    let mut ledger = ledger(&db.ledger(GROUP));
    append(&mut ledger, vec![vec![Op::Put { key: own("big"), value: noise(1, 60_000) }]]);
    let reads = || vec![vec![Op::Get { key: own("big") }]; 15];
    let commits: Vec<_> = (0..20).map(|_| append(&mut ledger, reads())).collect();
    append(&mut ledger, vec![vec![Op::Delete { key: own("big") }]]);
    db.compact(0).unwrap();
    assert!(db.bytes().unwrap() < 1_000_000, "18 MB of reads took {} bytes", db.bytes().unwrap());
    for commit in commits {
        prune(ledger.store(), commit.outcome.height);
        assert_eq!(
            (commit.receipts.len(), ledger.store().receipts(commit.outcome.height)),
            (15, commit.receipts.clone())
        );
    }
}

/// `WITAN_WRITE_FIXTURE=1` writes the fixtures if they are absent. They are never rewritten.
#[test]
fn the_fixtures_of_ledger_format_5_and_snapshot_format_1_open_whole() {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    let (database, file) = (fixtures.join("ledger-5"), fixtures.join("1.snapshot"));
    let manifest = Manifest { chain: genesis().chain(), groups: vec![(GROUP, 10)] };
    if std::env::var_os("WITAN_WRITE_FIXTURE").is_some() && !database.exists() {
        let (source, parts) = (tempfile::tempdir().unwrap(), export(&model(10), 10));
        let mut writer = SnapshotWriter::create(&file, &manifest).unwrap();
        parts.iter().for_each(|part| writer.append(part).unwrap());
        let store = open(source.path()).ledger(GROUP);
        install(&store, &parts, parts.len());
        grow(&mut ledger(&store), 13);
        drop(store);
        std::fs::remove_dir_all(source.path().join("ledger/trees")).unwrap();
        copy_database(&source.path().join("ledger"), &database);
    }
    let dir = tempfile::tempdir().unwrap();
    copy_database(&database, &dir.path().join("ledger"));
    let store = open(dir.path()).ledger(GROUP);
    assert_eq!((store.floor(), store.oldest_receipts()), (10, 4));
    assert_matches(&store, &model(13));
    assert_eq!(export(&store.snapshot(), 11), export(&model(11), 11));

    let (mut reader, found) = SnapshotReader::open(&file).unwrap();
    let parts: Vec<Part> = std::iter::from_fn(|| reader.part().ok()).collect();
    assert_eq!((found, reader.position().0), (manifest, reader.position().1));
    install(&store, &parts, parts.len());
    assert_matches(&store, &model(10));
}

#[test]
fn only_the_head_of_the_root_group_may_exceed_the_size_of_a_part() {
    let Part::Head(mut head) = export(&model(2), 2).remove(0) else { panic!("the head comes first") };
    let header = &mut head.block.block.header;
    (header.group, header.epoch) = (GroupId::ROOT, Epoch(20_001));
    let closing = SealedHeader { header: header.clone(), seal: head.block.seal.clone() };
    let record = EpochRecord::first(&genesis(), GroupId::ROOT).unwrap();
    head.links = vec![RootLink::Closed(Box::new(EpochLink { closing, record })); 20_000];
    let (part, file) = (Part::Head(head), tempfile::NamedTempFile::new().unwrap());
    assert!(part.encode().len() > Part::MAX_BYTES);
    let create = |group| {
        SnapshotWriter::create(file.path(), &Manifest { chain: genesis().chain(), groups: vec![(group, 2)] })
            .unwrap()
    };
    assert!(create(GROUP).append(&part).is_err());

    let mut writer = create(GroupId::ROOT);
    writer.append(&part).unwrap();
    assert!(writer.append(&part).unwrap_err().to_string().contains("the limit is 6291456"));
    let (mut reader, _) = SnapshotReader::open(file.path()).unwrap();
    assert!(reader.part().unwrap() == part, "the head changed");
    assert_eq!(reader.position().0, reader.position().1, "a refused part must leave no bytes");
}

#[test]
fn a_protocol_version_raises_the_format_in_a_block_and_in_an_installed_snapshot() {
    for (protocol, format) in [(5, 9_u32), (6, 11), (7, 12)] {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [source, target] = dirs.each_ref().map(|dir| open(dir.path()).ledger(GroupId::ROOT));
        let (mut root, first) = Ledger::open(source.clone(), &genesis(), GroupId::ROOT).unwrap();
        source.write_blocks(first.as_slice(), &[]).unwrap();
        let change = Change { version: 2, kind: ChangeKind::Action(Action::Upgrade { protocol }) };
        append(&mut root, vec![vec![Op::Approve { change }]]);
        append(&mut root, Vec::new());

        let rules =
            Rules::new(&Directory::first(&genesis()), GroupId::ROOT, LIFETIME_MS, Scheme::Ed25519).unwrap();
        let export = Export::<Vec<u8>>::build(
            (&source, 2),
            &rules.with_epochs(root.directory()),
            Default::default(),
            4_000,
            &mut |_| Ok(()),
        )
        .unwrap();
        let mut verifier = SnapshotVerifier::new(rules.clone(), export.head()).unwrap();
        let mut installer = target.begin_install(&rules, export.head().clone()).unwrap();
        for id in export.ids().skip(1) {
            installer.add(verifier.accept(export.part(id).unwrap().unwrap()).unwrap().unwrap()).unwrap();
        }
        installer.finish(&verifier).unwrap();
        drop((root, source, target));
        for dir in dirs {
            let raw = rocksdb::DB::open_for_read_only(&Default::default(), dir.path().join("ledger"), false)
                .unwrap();
            assert_eq!(raw.get(b"format").unwrap().unwrap(), format.to_be_bytes());
        }
    }
}
