use super::undecided::{MAX_AGE, MAX_KEYS};
use super::*;
use futures::FutureExt as _;
use std::pin::pin;
use std::sync::Arc;
use witan_ledger::{Ledger, MemoryStore};
use witan_types::genesis::GenesisGroup;
use witan_types::{
    Account, Batch, Block, EngineKind, GroupId, Header, Key, Op, Payload, SecretKey, Transaction,
};

fn transaction(ops: Vec<Op>) -> IdentifiedTransaction {
    let key = SecretKey::from_seed([1; 32]);
    let (signer, (chain, checks)) = (Account(key.public()), Default::default());
    Transaction { chain, signer, salt: rand::random(), expires_at_ms: 60_000, checks, ops }.sign(&key).into()
}

fn reader(key: &str) -> IdentifiedTransaction {
    transaction(vec![Op::Get { key: Key::from(key) }])
}

fn add(key: &str) -> Op {
    Op::Add { key: Key::from(key), delta: 1 }
}

fn far() -> Instant {
    Instant::now() + Duration::from_secs(60)
}

fn start(contention: &Contention, tx: &IdentifiedTransaction) {
    let access = Access::of(&tx.transaction);
    contention.update_silently(|undecided| assert!(undecided.insert(Instant::now(), tx.id(), access)));
}

fn blocks(contention: &Contention, tx: &IdentifiedTransaction) -> bool {
    contention.undecided.borrow().blocked_until(&Access::of(&tx.transaction), u64::MAX).is_some()
}

#[tokio::test]
async fn only_readers_and_writers_of_one_key_wait_for_each_other() {
    let (contention, writer) =
        (Contention::default(), transaction(vec![add("a"), Op::Get { key: Key::from("b") }]));
    let turn = contention.wait_turn(&writer, 0, far()).now_or_never().unwrap();
    assert!(!blocks(&contention, &transaction(vec![add("a")])) && !blocks(&contention, &reader("b")));
    drop(contention.wait_turn(&writer, 0, far()).await);
    assert!(blocks(&contention, &reader("a")), "a resubmission that ends does not release the keys");
    drop(turn);
    assert!(!blocks(&contention, &reader("a")));
}

#[tokio::test]
async fn overlapping_readers_do_not_starve_a_writer() {
    let (contention, writer) = (Contention::default(), transaction(vec![add("a")]));
    let read = || contention.wait_turn(&reader("a"), 0, far()).now_or_never().unwrap();
    let (mut reading, mut waiting) = (read(), pin!(contention.wait_turn(&writer, 0, far())));
    for _ in 0..ROUNDS {
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(std::mem::replace(&mut reading, read()));
    }
    assert!(waiting.now_or_never().is_some());
}

#[tokio::test]
async fn a_stuck_transaction_delays_others_for_a_bounded_time() {
    let contention = Contention::default();
    start(&contention, &transaction(vec![add("a")]));
    let (read, began) = (reader("a"), Instant::now());
    timeout_at(far(), contention.wait_turn(&read, READ_INTERVAL_MS - 20, far())).await.unwrap();
    assert!(began.elapsed() >= Duration::from_millis(20));
    contention.update_silently(|undecided| undecided.expire(began + MAX_AGE));
    assert!(!blocks(&contention, &read));
}

#[tokio::test]
async fn a_wait_ends_when_the_transaction_that_blocks_it_expires() {
    let (contention, read, writer) = (Contention::default(), reader("a"), transaction(vec![add("a")]));
    let (left, access) = (MAX_WRITE_WAIT / 10, Access::of(&read.transaction));
    contention.update_silently(|it| assert!(it.insert(Instant::now() + left - MAX_AGE, read.id(), access)));
    // Timers fire in the order of their deadlines, however slow the machine is.
    tokio::time::timeout(2 * left, contention.wait_turn(&writer, 0, far())).await.unwrap();
}

#[test]
fn the_index_is_bounded() {
    let (mut undecided, now) = (Undecided::default(), Instant::now());
    let wide = || transaction((0..128).map(|key| add(&key.to_string())).collect());
    let all = std::iter::repeat_with(wide).take(MAX_KEYS / 100);
    assert_eq!(
        all.filter(|tx| undecided.insert(now, tx.id(), Access::of(&tx.transaction))).count(),
        MAX_KEYS / 128
    );
}

#[test]
fn a_transaction_in_a_block_counts_until_its_receipt() {
    let mut genesis = crate::api::backend::fixtures::genesis();
    genesis.groups.push(GenesisGroup::of_all(GroupId(2), EngineKind::HotStuff));
    let (mut ledger, _) = Ledger::open(MemoryStore::default(), &genesis, GroupId(1)).unwrap();
    let contention = Contention::default();
    let mut execute = |time_ms, list: &[&IdentifiedTransaction]| {
        let batches = vec![Batch::Inline(list.iter().copied().cloned().collect())];
        let (tip, payload) = (ledger.tip().clone(), Payload { batches, envelopes: Vec::new() });
        let header =
            Header { height: tip.height + 1, time_ms, parent: tip.id(), payload_root: payload.root(), ..tip };
        contention.on_block(&ledger.execute(Arc::new(Block { header, payload })).commit);
    };
    // Group 1 owns `b`, and group 2 owns `a`.
    let writer = transaction(vec![add("b"), add("a")]);
    let deferred = transaction(["b", "a"].map(|key| Op::Get { key: Key::from(key) }).into());
    execute(10, &[&writer, &deferred]);
    assert!(blocks(&contention, &reader("a")) && blocks(&contention, &transaction(vec![add("a")])));
    // The writer misses its deadline, and a later copy of it is skipped.
    execute(50_000, &[]);
    execute(50_001, &[&writer]);
    assert!(!blocks(&contention, &reader("a")));
}
