//! `witan-ledger`.

use std::collections::BTreeSet;
use std::sync::Arc;
use witan_ledger::contracts::{self, CodeCache, Query};
use witan_ledger::reads::{Cut, CutPoint, Draft, Expired, Obstacle, Shards};
use witan_ledger::{Entry, Job, Ledger, MemoryStore, ScanVisitor, Store, Workers};
use witan_types::contract::{CallFailure, CallResult};
use witan_types::{Account, BlockId, Key};

built!(Query { contract: Account, method: String, input: Vec<u8>, signer: Account, time_ms: u64 });
read!(CutPoint { height: u64, block_id: BlockId, time_ms: u64 });

signatures! {
    Ledger::<MemoryStore>::set_workers => fn(&mut Ledger<MemoryStore>, Arc<dyn Workers>);
    <MemoryStore as Store>::scan => fn(&MemoryStore, &Key, ScanVisitor<'_>);
    Draft::of_keys => fn(&BTreeSet<Key>, &Shards<'_>) -> Result<Draft, Obstacle>;
    Draft::finish => fn(Draft, u64) -> Cut;
    Cut::read => fn(&Cut, &Key, Option<Entry>) -> Result<Option<Entry>, Expired>;
}

fn run(ledger: &Ledger<MemoryStore>, cache: &CodeCache, query: &Query) -> Result<CallResult, CallFailure> {
    contracts::query(ledger, cache, query)
}

#[derive(Debug)]
struct OwnWorkers;

impl Workers for OwnWorkers {
    fn run(&self, jobs: Vec<Job<'_>>) {
        for job in jobs {
            job();
        }
    }
}
