//! The modules that load, and those that are refused with a remedy.

use super::{Map, invocation, invoke};
use witan_types::contract::MAX_FUEL;
use witan_types::sha256;
use witan_wasm::{CodeCache, Entry, Invocation, ModuleError, Program};

const MEMORY: &str = r#"(memory (export "memory") 1)"#;

fn compile(items: &str) -> Result<Program, ModuleError> {
    Program::compile(&wat::parse_str(format!("(module {items})")).unwrap())
}

#[test]
fn a_refusal_names_its_reason_or_remedy() {
    let many = |item: &str, count: usize| format!("{MEMORY} {}", item.repeat(count));
    for (items, expected) in [
        (String::new(), "export it as \"memory\""),
        (r#"(memory (export "memory") 65)"#.into(), "65 pages of initial memory"),
        (format!(r#"(import "env" "abort" (func)) {MEMORY}"#), "--use abort="),
        (
            format!(r#"(import "wasi_snapshot_preview1" "fd_write" (func)) {MEMORY}"#),
            "wasm32-unknown-unknown",
        ),
        (
            format!(r#"(import "witan1" "fail" (func (param i64))) {MEMORY}"#),
            "witan1.fail with the wrong type",
        ),
        (format!(r#"(import "witan1" "fail" (global i32)) {MEMORY}"#), "only the functions of witan1"),
        (many(r#"(func (export "_init") (result i32) (i32.const 0))"#, 1), "_init must be"),
        (many(r#"(func (export "witan:fuel"))"#, 1), "rename it"),
        (many("(func (drop (v128.const i64x2 0 0)))", 1), "without SIMD"),
        (many("(func (return_call 0))", 1), "tail calls"),
        (many("(func (local externref))", 1), "reference type"),
        (many("(table 1 funcref) (func (drop (table.size)))", 1), "table instruction"),
        (many("(table 4097 funcref)", 1), "4097 table elements"),
        (many(r#"(data "passive")"#, 1), "passive data"),
        (many(r#"(data (i32.const 65535) "ab")"#, 1), "outside the initial memory"),
        (many("(table 1 funcref) (func) (elem (i32.const -1) 0)", 1), "outside the initial table"),
        (many("(global i32 (i32.const 0))", 513), "513 globals"),
        (many(&format!("(func (local {}))", "i32 ".repeat(1_025)), 1), "1025 locals and operands"),
        (
            many(&format!("(func {} unreachable)", "(i32.const 0)".repeat(1_025)), 1),
            "1025 locals and operands",
        ),
        (many(&format!("(func (param {}))", "i32 ".repeat(33)), 1), "33 parameters"),
        (many(&format!("(data (i32.const 0) \"{}\")", "a".repeat(62_000)), 2), "limit of 122880"),
    ] {
        let message = compile(&items).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
    assert_eq!(Program::compile(b"(module)").unwrap_err(), ModuleError::NotWasm);
    let token = include_bytes!("../../../examples/wasm/token.wasm");
    for length in [20, 5_000, token.len() - 1] {
        assert_eq!(Program::compile(&token[..length]).unwrap_err(), ModuleError::Truncated, "{length}");
    }
}

#[test]
fn a_module_that_is_slow_to_compile_for_its_size_is_refused() {
    let wide = format!("(func (result {}) unreachable br_table {})", "i32 ".repeat(8), "0 ".repeat(50_000));
    let deep = format!(
        "(func (local i32) {} {} unreachable)",
        "(local.get 0)".repeat(1_000),
        "(block)".repeat(20_000)
    );
    let locals = format!("(func (local {}))", "i64 ".repeat(1_000)).repeat(100);
    for items in ["(func)".repeat(4_000), format!("(func {})", "(loop)".repeat(30_000)), wide, deep, locals] {
        assert_eq!(compile(&format!("{MEMORY} {items}")).unwrap_err(), ModuleError::TooComplex);
    }
}

#[test]
fn no_damaged_module_panics_or_reaches_the_interpreter_invalid() {
    let text = format!(
        r#"(module (import "witan1" "fail" (func (param i32))) {MEMORY} (table 2 funcref) (elem (i32.const 0) 1 2)
        (global (mut i32) (i32.const 1)) (data (i32.const 0) "a")
        (func (param i32) (result i32 i64) (block (result i32) (br_table 0 0 (i32.const 1) (local.get 0))) (return (i64.const 2)))
        (func (export "run") (loop (global.set 0 (memory.grow (call_indirect (param i32) (result i32 i64) (i32.const 0) (i32.const 0)) (drop))))))"#
    );
    let (code, mut valid) = (wat::parse_str(text).unwrap(), 0);
    for (at, byte) in
        (0..code.len()).flat_map(|at| (0..=0x27).chain([0x40, 0x7f, 0x80, 0xfc]).map(move |byte| (at, byte)))
    {
        let mut damaged = code.clone();
        damaged[at] = byte;
        let is_standard = wasmparser::validate(&damaged).is_ok();
        match Program::compile(&damaged) {
            Ok(program) => valid += usize::from(invoke(&program, Entry::Call("run"), 100_000).is_ok()),
            Err(ModuleError::Invalid(why)) => assert!(!is_standard || why.contains(" at byte "), "{why}"),
            Err(_) => {}
        }
    }
    assert!(valid > 100);
}

#[test]
fn the_output_of_the_rust_and_assemblyscript_compilers_runs() {
    let output = |code: &[u8], method, input| {
        let invocation = Invocation { input, deposit: 0, ..invocation(Entry::Call(method), MAX_FUEL) };
        Program::compile(code).unwrap().invoke(invocation, &mut Map([].into())).unwrap().output
    };
    let one = 1_u64.to_le_bytes();
    assert_eq!(output(include_bytes!("../../../examples/wasm/counter.wasm"), "increment", b""), one);
    assert_eq!(output(include_bytes!("../../../examples/wasm/assemblyscript.wasm"), "increment", b""), one);
    assert_eq!(
        output(include_bytes!("../../../examples/wasm/json.wasm"), "sum", b"[1.5, 2e2, -3]"),
        b"198.5"
    );
}

#[test]
fn the_cache_keeps_the_modules_that_were_used_last() {
    let module = |number: u32| {
        let padding = "a".repeat(60_000);
        wat::parse_str(format!("(module {MEMORY} (data (i32.const {number}) \"{padding}\"))")).unwrap()
    };
    let cache = CodeCache::default();
    let is_cached = |number: u32| {
        let (code, mut is_cached) = (module(number), true);
        let read = || {
            is_cached = false;
            code.clone()
        };
        cache.load(sha256(&[&code]), read).unwrap();
        is_cached
    };
    assert!(!is_cached(0) && (1..50).all(|number| !is_cached(number) && is_cached(0)));
    assert_eq!([49, 1].map(is_cached), [true, false]);
    assert_eq!(cache.load(sha256(&[]), || module(0)).unwrap_err(), ModuleError::WrongHash);
}
