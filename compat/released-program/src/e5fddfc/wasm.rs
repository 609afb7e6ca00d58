//! `witan-wasm`.

use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::contract::CallCause;
use witan_types::{Account, Hash, Op};
use witan_wasm::{CodeCache, Completion, Entry, Invocation, ModuleError, Program, Storage, Trap, load_fuel};

built!(Invocation<'static> {
    entry: Entry<'static>, input: &'static [u8], signer: Account, contract: Account, time_ms: u64, deposit: u128,
    ops: &'static [Op], op_index: u32, fuel: u64,
});
built!(Trap { cause: CallCause, code: u32 });
read!(Completion {
    fuel_used: u64, writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>, output: Vec<u8>, events: Vec<Vec<u8>>, paid: u128,
});

signatures! {
    Program::compile => fn(&[u8]) -> Result<Program, ModuleError>;
    Program::invoke => fn(&Program, Invocation<'_>, &mut dyn Storage) -> Result<Completion, Trap>;
    CodeCache::load => fn(&CodeCache, Hash, fn() -> Vec<u8>) -> Result<Arc<Program>, ModuleError>;
    load_fuel => fn(usize) -> u64;
}

fn entries(method: &str) -> [Entry<'_>; 4] {
    [Entry::Init, Entry::Migrate, Entry::Call(method), Entry::Query(method)]
}

struct OwnStorage;

impl Storage for OwnStorage {
    fn get(&mut self, _: &[u8]) -> Option<Vec<u8>> {
        None
    }
}
