//! The part of the program that runs: it signs, orders, executes, stores, proves and verifies a transaction.

use crate::ledger::OwnStore;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{BlockCommit, Ledger, Limits, PortableStateProof, Store, TransactionOutcome, Value};
use witan_light::{LightError, Verifier};
use witan_node::home::Home;
use witan_node::keys::{self, PasswordSource};
use witan_replica::{Event, Identity, LedgerWrite, MIN_BATCH_BYTES, Now, Open, Ticket, open_group};
use witan_storage::{Options, Storage};
use witan_types::genesis::{GenesisBalance, GenesisGroup, GenesisValidator, Parameters};
use witan_types::{
    Account, Check, EngineKind, Genesis, GroupId, IdentifiedTransaction, Key, Op, Operators, Scheme, Seal,
    SealedHeader, SecretKey, SignedTransaction, Transaction, ValidatorIndex, Wire,
};

const GROUP: GroupId = GroupId(1);
const START_MS: u64 = 1_767_225_600_000;
const MAX_STEPS: usize = 1_000;

fn secret(seed: u8) -> SecretKey {
    SecretKey::from_seed([seed; 32])
}

fn account(seed: u8) -> Account {
    Account(secret(seed).public())
}

fn greeting() -> Key {
    Key(b"greeting".to_vec())
}

/// One validator with the key of seed 1, and a balance for the account of seed 3.
fn genesis(engine: EngineKind) -> Genesis {
    let node = witan_p2p::node_id([2; 32]).unwrap();
    Genesis {
        name: "released".into(),
        time_ms: START_MS,
        devnet: true,
        permissioned: true,
        validators: vec![GenesisValidator { name: "n0".into(), key: secret(1).public(), node }],
        followers: Vec::new(),
        operators: Operators::default(),
        groups: vec![GenesisGroup::of_all(GroupId::ROOT, engine), GenesisGroup::of_all(GROUP, engine)],
        balances: vec![GenesisBalance { account: account(3), balance: 100 }],
        parameters: Parameters::default(),
    }
}

fn transaction(genesis: &Genesis) -> SignedTransaction {
    let transaction = Transaction {
        chain: genesis.chain(),
        signer: account(3),
        salt: 7,
        expires_at_ms: START_MS + 30_000,
        checks: vec![Check::Absent { key: greeting() }],
        ops: vec![
            Op::Put { key: greeting(), value: b"hello".to_vec() },
            Op::Transfer { to: account(4), amount: 30 },
        ],
    };
    transaction.sign(&secret(3))
}

/// Hosts a replica on simulated time until it has sealed the transaction. Returns what it asked to write.
fn replicate(genesis: &Genesis, signed: &SignedTransaction) -> (Vec<Arc<BlockCommit>>, Vec<Seal>) {
    let at = |time: Duration| Now {
        tick: Tick(time),
        wall_ms: START_MS + u64::try_from(time.as_millis()).unwrap(),
    };
    let open = Open {
        genesis,
        group: GROUP,
        identity: Identity {
            node: genesis.validators[0].node,
            validator: Some((ValidatorIndex(0), secret(1))),
        },
        store: OwnStore::default(),
        records: Vec::new(),
        stable: 0,
        batches: Vec::new(),
        mempool: Limits::default(),
        min_batch_bytes: MIN_BATCH_BYTES,
        seed: 1,
        scheme: Scheme::Ed25519,
    };
    let (mut time, mut timers) = (Duration::from_secs(1), Vec::new());
    let (mut group, _, mut effects) = open_group(open, at(time)).unwrap();
    let mut events =
        VecDeque::from([Event::Submit(Ticket(1), IdentifiedTransaction::each(vec![signed.clone()]))]);
    let (mut commits, mut seals) = (Vec::<Arc<BlockCommit>>::new(), Vec::<Seal>::new());
    for _ in 0..MAX_STEPS {
        events.extend(effects.persist.last().map(|(seq, _)| Event::Durable(*seq)));
        for (timer, after) in effects.timers {
            timers.retain(|(_, other)| *other != timer);
            timers.push((time + after, timer));
        }
        for (_, write) in effects.writes {
            match write {
                LedgerWrite::Block(commit) => commits.push(commit),
                LedgerWrite::Seal(seal) => seals.push(*seal),
                _ => {}
            }
        }
        let decided = commits.iter().find(|commit| commit.receipts.iter().any(|it| it.id == signed.id()));
        if decided.is_some_and(|commit| seals.iter().any(|seal| seal.outcome == commit.outcome)) {
            return (commits, seals);
        }
        let event = events.pop_front().unwrap_or_else(|| {
            timers.sort_by_key(|(due, _)| *due);
            let (due, timer) = timers.remove(0);
            time = due;
            Event::Timer(timer)
        });
        effects = group.step(at(time), event);
    }
    panic!("the replica sealed nothing; see \"The released Rust API\" in CONTRIBUTING.md");
}

#[test]
fn a_signed_transaction_survives_encoding_and_a_changed_one_does_not_verify() {
    let signed = transaction(&genesis(EngineKind::HotStuff));
    let mut decoded = SignedTransaction::decode(&signed.encode()).unwrap();
    assert_eq!(decoded, signed);
    assert!(decoded.transaction.check_form().is_ok() && decoded.verify(Scheme::Ed25519));
    decoded.transaction.salt += 1;
    assert!(!decoded.verify(Scheme::Ed25519));
}

#[test]
fn every_engine_commits_and_seals_a_transaction() {
    for engine in [EngineKind::HotStuff, EngineKind::Pbft, EngineKind::Raft] {
        let genesis = genesis(engine);
        let (commits, seals) = replicate(&genesis, &transaction(&genesis));
        let outcomes: Vec<_> = commits.iter().flat_map(|it| &it.receipts).map(|it| &it.outcome).collect();
        assert_eq!(outcomes, [&TransactionOutcome::Applied { reads: Vec::new() }], "{engine}");
        let verifier = Verifier::new(&genesis).unwrap();
        seals.iter().for_each(|seal| verifier.verify_seal(seal).unwrap());
    }
}

#[test]
fn a_stored_value_is_proved_to_a_light_client_and_a_forged_one_is_not() {
    let (genesis, dir) = (genesis(EngineKind::HotStuff), tempfile::tempdir().unwrap());
    let (mut commits, seals) = replicate(&genesis, &transaction(&genesis));
    let seal = seals.last().unwrap().clone();
    commits.retain(|commit| commit.outcome.height <= seal.outcome.height);
    let storage = Storage::open(dir.path(), Options::default()).unwrap();
    storage.set_identity(genesis.chain()).unwrap();
    storage.ledger(GROUP).write_blocks(&commits, &seals).unwrap();
    assert_eq!(storage.ledger(GROUP).sealed_tip(), seal.outcome.height);

    let (ledger, _) = Ledger::open(storage.ledger(GROUP), &genesis, GROUP).unwrap();
    let balance = |seed| ledger.entry(&Key::balance_of(&account(seed))).unwrap().value;
    assert_eq!((balance(3), balance(4)), (Value::Balance(70), Value::Balance(30)));
    let mut portable = PortableStateProof {
        proof: ledger.proofs().prove(seal.outcome.height, &greeting()).unwrap(),
        header: SealedHeader { header: ledger.tip().clone(), seal },
        key: greeting(),
        entry: ledger.entry(&greeting()),
    };
    let verifier = Verifier::new(&genesis).unwrap();
    assert_eq!(
        verifier.verify_state(&portable).unwrap().entry.unwrap().value,
        Value::Bytes(b"hello".to_vec())
    );
    portable.entry.as_mut().unwrap().value = Value::Bytes(b"forged".to_vec());
    assert!(matches!(verifier.verify_state(&portable), Err(LightError::WrongPath(_))));
}

#[test]
fn a_home_returns_the_genesis_and_the_key_written_into_it() {
    let (genesis, dir) = (genesis(EngineKind::Pbft), tempfile::tempdir().unwrap());
    let home = Home::new(dir.path().join("n0"));
    home.create().unwrap();
    std::fs::write(home.genesis_path(), serde_json::to_vec(&genesis).unwrap()).unwrap();
    keys::write_plain(&home.node_key_path(), &secret(2)).unwrap();
    assert_eq!(home.genesis().unwrap(), genesis);
    assert_eq!(home.keys(&PasswordSource::Prompt).unwrap().node_id(), genesis.validators[0].node);
}
