//! The guards that requests share, on a node that has forwarded reads before.

use super::*;
use crate::api::backend::reader::Reader;
use crate::api::backend::simulate::{Simulator, trials};
use crate::api::backend::tracker::Tracker;
use crate::remote::tests::{GROUP, Stage, genesis, id, keys};
use crate::topology::Topology;
use witan_ledger::{Ledger, MemoryStore};
use witan_rpc::server::Trial;
use witan_storage::{Options, Storage};
use witan_types::{Account, Op, Transaction};

/// Ledgers at block 0, without an event loop.
pub(crate) fn ledgers(storage: &Storage, topology: Topology, stage: &Stage) -> Ledgers {
    let genesis = genesis();
    storage.set_identity(genesis.chain()).unwrap();
    for group in &genesis.groups {
        let (_, first) = Ledger::open(MemoryStore::default(), &genesis, group.id).unwrap();
        storage.ledger(group.id).write_blocks(&[first.unwrap()], &[]).unwrap();
    }
    Ledgers {
        node: genesis.validators[4].node,
        keys: Vec::new(),
        chain: genesis.chain(),
        genesis,
        incarnation: None,
        shared: Arc::clone(&stage.shared),
        stores: Stores::new(storage, topology),
        remote: Arc::clone(&stage.elsewhere),
        expensive: ExpensiveReads::new(),
        commands: std::sync::mpsc::sync_channel(0).0,
        awaited_seals: Mutex::default(),
    }
}

#[test]
fn locks_simulations_and_unknown_transactions_are_never_older_than_a_forwarded_read() {
    let (folder, (stage, topology)) = (tempfile::tempdir().unwrap(), Stage::hosting());
    let storage = Storage::open(folder.path(), Options::default()).unwrap();
    let ledgers = Arc::new(ledgers(&storage, topology, &stage));
    let reader = Reader { ledgers: Arc::clone(&ledgers), log: storage.consensus_log() };
    let tracker = Arc::new(Tracker { ledgers: Arc::clone(&ledgers), commands: ledgers.commands.clone() });
    let transaction = Transaction {
        chain: ledgers.chain,
        signer: Account(ledgers.genesis.validators[0].key),
        salt: 0,
        expires_at_ms: ledgers.shared.clock.wall_ms() + 60_000,
        checks: Vec::new(),
        ops: vec![Op::Put { key: keys()[0].clone(), value: vec![1] }],
    };
    let simulator =
        Simulator { ledgers, tracker: Arc::clone(&tracker), signatures: Arc::default(), trials: trials() };
    let errors = || {
        vec![
            reader.read_locks(GROUP, None, 1).err(),
            reader.read_in_doubt(GROUP, GroupId(1), None).err(),
            stage.runtime.block_on(simulator.simulate_trial(Trial::Unsigned(transaction.clone()))).err(),
            stage.runtime.block_on(tracker.read_transaction(id())).err(),
        ]
    };
    assert_eq!(errors(), vec![None; 4]);
    assert_eq!(stage.read(None).unwrap().height, 7);
    assert_eq!(errors(), vec![Some(catching_up(GROUP)); 4]);
}
