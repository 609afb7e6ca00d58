//! Known answers for fuel and results: `contracts/runtime/vectors.txt`, with a case's name, fuel and output on each line.
//! Blocks replay by these prices, so the lines are append-only. `WITAN_WRITE_VECTORS=1` adds new ones.

#[path = "../../../../types/tests/append_only/mod.rs"]
mod append_only;

use super::{invoke, program};
use std::path::Path;
use witan_types::contract::{CallCause, MAX_FUEL};
use witan_wasm::{Entry, load_fuel};

const PAIR: &str =
    "(func $pair (param i32) (result i32 i64) (local f64) (return (local.get 0) (i64.const 2)))";
const TABLE: &str = "(table 3 funcref) (func $f) (elem (i32.const 1) $f) (global i32 (i32.const 0))";

/// Each case's name, further items and body. The 8 bytes at address 8 are its output.
const CASES: &[(&str, &str, &str)] = &[
    ("empty", "", ""),
    (
        "loop",
        "",
        "(loop $l (br_if $l (i32.ne (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const 100))))",
    ),
    ("empty-loops", "", "(loop) (loop) (loop (loop))"),
    (
        "if-else",
        "",
        "(i32.store (i32.const 8) (if (result i32) (local.get $i) (then (i32.const 1)) (else (i32.const 2))))",
    ),
    (
        "br-table",
        "",
        "(block $a (block $b (br_table $a $b (i32.const 5))) (i32.store (i32.const 8) (i32.const 7)))",
    ),
    ("call", PAIR, "(i64.store (call $pair (i32.const 8)))"),
    ("call-indirect", TABLE, "(call_indirect (i32.const 1))"),
    ("start", "(func $start (i32.store (i32.const 8) (i32.const 3))) (start $start)", ""),
    (
        "divide",
        "",
        "(i64.store (i32.const 8) (i64.rem_s (i64.div_u (i64.const 99) (i64.const 4)) (i64.const 7)))",
    ),
    ("grow", "", "(i32.store (i32.const 8) (memory.grow (i32.const 3)))"),
    ("grow-refused", "", "(i32.store (i32.const 8) (memory.grow (i32.const 63)))"),
    ("fill", "", "(memory.fill (i32.const 9) (i32.const 7) (i32.const 1007))"),
    ("copy", "", "(memory.copy (i32.const 8) (i32.const 0) (i32.const 64))"),
    ("nan-f64-div", "", "(f64.store (i32.const 8) (f64.div (f64.load (i32.const 8)) (f64.const 0)))"),
    ("nan-f64-constant", "", "(f64.store (i32.const 8) (f64.add (f64.const -nan:0x1234) (f64.const 1)))"),
    (
        "nan-f32-sqrt",
        "",
        "(f32.store (i32.const 8) (f32.sqrt (f32.sub (f32.load (i32.const 8)) (f32.const 1))))",
    ),
    ("nan-f32-min", "", "(f32.store (i32.const 8) (f32.min (f32.const -nan:0x77) (f32.load (i32.const 8))))"),
    ("nan-promote", "", "(f64.store (i32.const 8) (f64.promote_f32 (f32.const -nan:0x77)))"),
    (
        "saturate",
        "",
        "(i64.store (i32.const 8) (i64.trunc_sat_f64_s (f64.mul (f64.const 1e300) (f64.const 2))))",
    ),
    ("input", "", "(drop (call $input (i32.const 8) (i32.const 2)))"),
    ("context", "", "(drop (call $context (i32.const 8) (i32.const 8)))"),
    ("op", "", "(drop (call $op (i32.const 0) (i32.const 8) (i32.const 8)))"),
    ("get", "", "(drop (call $get (i32.const 0) (i32.const 3) (i32.const 8) (i32.const 8)))"),
    ("get-absent", "", "(drop (call $get (i32.const 3) (i32.const 3) (i32.const 8) (i32.const 8)))"),
    ("put", "", "(call $put (i32.const 0) (i32.const 3) (i32.const 0) (i32.const 100))"),
    ("delete", "", "(call $delete (i32.const 0) (i32.const 3))"),
    ("pay", "", "(call $pay (i32.const 8))"),
    ("emit", "", "(call $emit (i32.const 0) (i32.const 6))"),
    (
        "nan-demote-constant",
        "",
        "(f32.store (i32.const 8) (f32.demote_f64 (f64.const -nan:0xfffffffffbfff)))",
    ),
    (
        "nan-demote",
        "",
        "(i64.store (i32.const 16) (i64.const -2)) (f32.store (i32.const 8) (f32.demote_f64 (f64.load (i32.const 16))))",
    ),
    (
        "nan-promote-loaded",
        "",
        "(i32.store (i32.const 16) (i32.const -2)) (f64.store (i32.const 8) (f64.promote_f32 (f32.load (i32.const 16))))",
    ),
];

#[test]
fn fuel_and_results_keep_their_values_and_one_unit_less_fails() {
    let mut lines = format!("load-1000-bytes {}\n", load_fuel(1_000));
    for (name, items, body) in CASES {
        let program = program(items, &format!("{body} (call $output (i32.const 8) (i32.const 8))"));
        let run = |fuel| invoke(&program, Entry::Call("run"), fuel);
        let done = run(MAX_FUEL).unwrap();
        assert_eq!(run(done.fuel_used).as_ref(), Ok(&done), "{name}");
        assert_eq!(run(done.fuel_used - 1), Err(CallCause::OutOfFuel.into()), "{name}");
        lines += &format!("{name} {} {}\n", done.fuel_used, hex::encode(done.output));
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("vectors.txt");
    append_only::check(&path, &lines, append_only::Layout::CasePerLine);
}
