//! Has Node.js repeat the calls of metered modules. Its engine shares no code with wasmi, so equal fuel and results show that
//! neither depends on the interpreter.

use super::{DEPTH_EXPORT, FUEL, FUEL_EXPORT, Guest};
use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use wasmi::{Extern, Val, ValType};
use witan_types::sha256;

pub(super) struct Node(Child);

/// A value as JavaScript sees it: a 64-bit integer, or a double without a NaN's payload.
fn javascript_bytes(value: &Val) -> [u8; 8] {
    let number = match value {
        Val::I64(value) => return value.to_le_bytes(),
        Val::I32(value) => f64::from(*value),
        Val::F32(value) => f32::from_bits(value.to_bits()).into(),
        Val::F64(value) => f64::from_bits(value.to_bits()),
        other => panic!("{other:?}"),
    };
    if number.is_nan() { [0xff; 8] } else { number.to_le_bytes() }
}

impl Node {
    /// Starts the program that `WITAN_METERING_NODE` names, if it is set.
    pub(super) fn start() -> Option<Node> {
        let mut command = Command::new(std::env::var_os("WITAN_METERING_NODE")?);
        command.args(["--input-type=module", "--eval", include_str!("repeat.mjs")]);
        Some(Node(command.stdin(Stdio::piped()).spawn().unwrap()))
    }

    fn send(&mut self, line: &str) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{line}").expect("Node.js has found a difference");
    }

    pub(super) fn instantiate(&mut self, seed: u64, code: &[u8]) {
        self.send(&format!("instantiate {seed} {}", hex::encode(code)));
    }

    /// Requires the outcome, the counters and the state with which a call has ended in `guest`.
    pub(super) fn repeat(&mut self, guest: &Guest, name: &str, results: Option<&[Val]>) {
        let Guest(store, instance) = guest;
        let signature = instance.get_func(store, name).unwrap().ty(store);
        let letter = |kind: &ValType| match kind {
            ValType::I32 => 'i',
            ValType::I64 => 'l',
            _ => 'f',
        };
        let parameters: String = signature.params().iter().map(letter).collect();
        let globals = guest.exports().into_values().filter_map(Extern::into_global).map(|it| it.get(store));
        let values = results.unwrap_or_default().iter().cloned().chain(globals);
        let values: Vec<u8> = values.flat_map(|it| javascript_bytes(&it)).collect();
        let state = sha256(&[&values, instance.get_memory(store, "memory").unwrap().data(store)]);
        let left = guest.counter(FUEL_EXPORT).get(store).i64().unwrap();
        let depth = guest.counter(DEPTH_EXPORT).get(store).i32().unwrap();
        let (name, returned, state) = (hex::encode(name), results.is_some(), hex::encode(state.0));
        self.send(&format!("call {name} {parameters} {FUEL} {returned},{left},{depth},{state}"));
    }

    pub(super) fn finish(mut self) {
        assert!(self.0.wait().unwrap().success(), "Node.js has found a difference");
    }
}
