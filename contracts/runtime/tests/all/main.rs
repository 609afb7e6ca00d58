//! The runtime through its public interface.

#![expect(clippy::unwrap_used, reason = "a test that meets the unexpected should stop right there")]

mod imports;
mod refusals;
mod vectors;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use witan_types::contract::{CallCause, MAX_FUEL};
use witan_types::{Account, Key, Op, PublicKey};
use witan_wasm::{Completion, Entry, Invocation, Program, Storage, Trap};

const IMPORTS: &str = r#"
    (import "witan1" "input" (func $input (param i32 i32) (result i32)))
    (import "witan1" "context" (func $context (param i32 i32) (result i32)))
    (import "witan1" "op" (func $op (param i32 i32 i32) (result i32)))
    (import "witan1" "get" (func $get (param i32 i32 i32 i32) (result i32)))
    (import "witan1" "put" (func $put (param i32 i32 i32 i32)))
    (import "witan1" "delete" (func $delete (param i32 i32)))
    (import "witan1" "pay" (func $pay (param i32)))
    (import "witan1" "emit" (func $emit (param i32 i32)))
    (import "witan1" "output" (func $output (param i32 i32)))
    (import "witan1" "fail" (func $fail (param i32)))"#;

struct Map(BTreeMap<Vec<u8>, Vec<u8>>);

impl Storage for Map {
    fn get(&mut self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(key).cloned()
    }
}

/// A contract with all imports, "key" and then "new" in its memory, these items, and a method `run` with this body.
fn program(items: &str, body: &str) -> Program {
    let text = format!(
        r#"(module {IMPORTS} (memory (export "memory") 2) (data (i32.const 0) "keynew") {items}
            (func (export "run") (local $i i32) {body}))"#
    );
    Program::compile(&wat::parse_str(text).unwrap()).unwrap()
}

fn invocation(entry: Entry<'_>, fuel: u64) -> Invocation<'_> {
    static OPS: LazyLock<[Op; 1]> = LazyLock::new(|| [Op::Get { key: Key::from("a") }]);
    let (signer, contract) = (Account(PublicKey([1; 32])), Account(PublicKey([2; 32])));
    Invocation {
        entry,
        input: b"hello",
        signer,
        contract,
        time_ms: 7,
        deposit: 9,
        ops: &*OPS,
        op_index: 1,
        fuel,
    }
}

/// Invokes a program on a storage in which "key" holds "stored".
fn invoke(program: &Program, entry: Entry<'_>, fuel: u64) -> Result<Completion, Trap> {
    program.invoke(invocation(entry, fuel), &mut Map([(b"key".to_vec(), b"stored".to_vec())].into()))
}

fn run(body: &str) -> Result<Completion, Trap> {
    invoke(&program("", body), Entry::Call("run"), MAX_FUEL)
}

fn cause(body: &str) -> Option<CallCause> {
    run(body).err().map(|trap| trap.cause)
}
