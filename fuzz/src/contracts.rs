//! WebAssembly modules: validation, metering and execution. The fuel that a call reports is exactly what it needs.

use crate::{KIB, MIB, Target, vectors};
use witan_types::contract::CallCause;
use witan_types::{Account, PublicKey};
use witan_wasm::{Completion, Entry, Invocation, Program, Storage, Trap};

/// The heap limit covers a contract's memory and the interpreter's stack.
pub(crate) const TARGET: Target =
    Target { name: "contracts", seeds, max_input: 16 * KIB, max_heap: 64 * MIB, parse };

const FUEL: u64 = 400_000;
const METHODS: usize = 3;

fn seeds() -> Vec<Vec<u8>> {
    let mut modules = vectors::files("contracts/examples/wasm", "wasm");
    modules.retain(|module| module.len() <= TARGET.max_input);
    modules
}

/// Storage in which every key is its own value.
struct Echo;

impl Storage for Echo {
    fn get(&mut self, key: &[u8]) -> Option<Vec<u8>> {
        key.len().is_multiple_of(2).then(|| key.to_vec())
    }
}

fn invoke(program: &Program, entry: Entry<'_>, fuel: u64) -> Result<Completion, Trap> {
    let (signer, contract) = (Account(PublicKey([1; 32])), Account(PublicKey([2; 32])));
    let invocation = Invocation {
        entry,
        input: &[],
        signer,
        contract,
        time_ms: 1,
        deposit: 5,
        ops: &[],
        op_index: 0,
        fuel,
    };
    program.invoke(invocation, &mut Echo)
}

fn parse(module: &[u8]) -> bool {
    let Ok(program) = Program::compile(module) else { return false };
    for entry in program.methods().take(METHODS).map(Entry::Call).chain([Entry::Init]) {
        let Ok(completion) = invoke(&program, entry, FUEL) else { continue };
        let used = completion.fuel_used;
        assert!(used <= FUEL);
        assert_eq!(invoke(&program, entry, used), Ok(completion));
        if let Some(less) = used.checked_sub(1) {
            assert_eq!(invoke(&program, entry, less).map_err(|trap| trap.cause), Err(CallCause::OutOfFuel));
        }
    }
    true
}
