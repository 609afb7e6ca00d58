//! The imports and entry points, and guests that misuse them.

use super::{cause, invoke, program, run};
use witan_types::contract::{CallCause, MAX_FUEL};
use witan_wasm::{Entry, Program, Trap};

/// The length that a reading import returns, and what it has copied into a buffer of `cap` bytes and the byte after it.
fn answer(call: &str, cap: usize) -> (i32, Vec<u8>) {
    let body = format!(
        "(i32.store (i32.const 96) ({call} (i32.const 100) (i32.const {cap})))
         (call $output (i32.const 96) (i32.const {}))",
        cap + 5
    );
    let output = run(&body).unwrap().output;
    let (length, copied) = output.split_first_chunk().unwrap();
    (i32::from_le_bytes(*length), copied.to_vec())
}

#[test]
fn reading_imports_copy_what_fits_and_return_the_full_length() {
    assert_eq!(answer("call $input", 3), (5, b"hel\0".to_vec()));
    assert_eq!(answer("call $get (i32.const 0) (i32.const 3)", 7), (6, b"stored\0\0".to_vec()));
    assert_eq!(answer("call $get (i32.const 3) (i32.const 3)", 1), (-1, vec![0, 0]));
    assert_eq!(answer("call $op (i32.const 0)", 6), (6, vec![5, 1, 0, 0, 0, b'a', 0]));
    assert_eq!(answer("call $op (i32.const 1)", 0), (-1, vec![0]));
    let context =
        [&[1; 32][..], &[2; 32], &7_u64.to_le_bytes(), &9_u128.to_le_bytes(), &[1, 0, 0, 0, 0]].concat();
    assert_eq!(answer("call $context", 92), (92, context));
}

#[test]
fn a_call_reads_its_own_writes() {
    let done = run("(call $put (i32.const 3) (i32.const 3) (i32.const 0) (i32.const 2))
        (call $delete (i32.const 0) (i32.const 3))
        (i32.store8 (i32.const 8) (call $get (i32.const 0) (i32.const 3) (i32.const 9) (i32.const 0)))
        (i32.store8 (i32.const 9) (call $get (i32.const 3) (i32.const 3) (i32.const 9) (i32.const 0)))
        (call $output (i32.const 8) (i32.const 2))")
    .unwrap();
    assert_eq!(done.output, [0xff, 2]);
    assert_eq!(done.writes, [(b"key".to_vec(), None), (b"new".to_vec(), Some(b"ke".to_vec()))].into());
}

#[test]
fn a_query_may_only_read() {
    for body in [
        "(call $put (i32.const 0) (i32.const 1) (i32.const 0) (i32.const 1))",
        "(call $delete (i32.const 0) (i32.const 1))",
        "(call $pay (i32.const 16))",
        "(call $emit (i32.const 0) (i32.const 1))",
    ] {
        assert_eq!(
            invoke(&program("", body), Entry::Query("run"), MAX_FUEL),
            Err(CallCause::ReadOnly.into())
        );
        assert_eq!(cause(body), None);
    }
}

#[test]
fn sizes_are_accepted_up_to_their_limits() {
    let put = "(call $put (i32.const 0) (i32.const 1) (i32.const 0) (i32.const N))";
    let both = "(call $emit (i32.const 0) (i32.const 100)) (call $output (i32.const 0) (i32.const N))";
    let full = "(call $output (i32.const 0) (i32.const N)) (call $emit (i32.const 0) (i32.const 0))";
    let key = "(call $delete (i32.const 0) (i32.const N))";
    for (body, limit) in [(put, 65_536), (both, 16_384 - 104), (full, 16_380), (key, 160)] {
        let causes = [limit, limit + 1].map(|size| cause(&body.replace('N', &size.to_string())));
        assert_eq!(causes, [None, Some(CallCause::LimitExceeded)], "{body}");
    }
    assert_eq!(cause(&key.replace('N', "0")), Some(CallCause::LimitExceeded));
}

#[test]
fn hostile_guests_fail_with_their_cause() {
    let overpay = "(memory.fill (i32.const 0) (i32.const 255) (i32.const 16)) (call $pay (i32.const 0)) (call $pay (i32.const 0))";
    for (body, expected) in [
        ("(loop $again (br $again))", CallCause::OutOfFuel),
        ("(loop $again (br_table $again $again (i32.const 0)))", CallCause::OutOfFuel),
        ("(loop $again (drop (memory.grow (i32.const 1))) (br $again))", CallCause::OutOfFuel),
        ("(drop (memory.grow (i32.const -1)))", CallCause::OutOfFuel),
        ("(memory.fill (i32.const 0) (i32.const 0) (i32.const -1))", CallCause::OutOfFuel),
        ("(loop $again (call $emit (i32.const 0) (i32.const 0)) (br $again))", CallCause::LimitExceeded),
        ("(call $output (i32.const 0) (i32.const -1))", CallCause::LimitExceeded),
        (overpay, CallCause::LimitExceeded),
        ("(call $output (i32.const -1) (i32.const 2))", CallCause::BadPointer),
        ("(drop (call $input (i32.const 131071) (i32.const 2)))", CallCause::BadPointer),
        ("(drop (i32.load (i32.const 131070)))", CallCause::BadPointer),
        ("(drop (i32.div_u (i32.const 1) (local.get $i)))", CallCause::Arithmetic),
        ("(drop (i32.trunc_f32_s (f32.const nan)))", CallCause::Arithmetic),
        ("unreachable", CallCause::Unreachable),
    ] {
        assert_eq!(cause(body), Some(expected), "{body}");
    }
    assert_eq!(
        run("(call $fail (i32.const -2))"),
        Err(Trap { cause: CallCause::Rejected, code: u32::MAX - 1 })
    );
    let indirect = program("(table 1 funcref)", "(call_indirect (i32.const 0))");
    assert_eq!(invoke(&indirect, Entry::Call("run"), MAX_FUEL), Err(CallCause::BadIndirectCall.into()));
}

#[test]
fn the_largest_frames_nest_up_to_the_depth_limit() {
    let down = format!(
        "(func $down (param $n i32) (local {}) (if (local.get $n) (then (call $down (i32.sub (local.get $n) (i32.const 1))))))",
        "i64 ".repeat(1_020)
    );
    let nest = |calls: u32| {
        let body = format!("(call $down (i32.const {calls})) (call $down (i32.const {calls}))");
        invoke(&program(&down, &body), Entry::Call("run"), MAX_FUEL).err()
    };
    assert_eq!([nest(254), nest(255)], [None, Some(CallCause::CallDepth.into())]);
}

#[test]
fn empty_loops_and_the_values_that_deletes_load_cost_fuel() {
    let fuel = |body: &str| run(body).unwrap().fuel_used;
    assert!(fuel(&"(loop)".repeat(100)) >= fuel("") + 800);
    let delete = |pointer: u32| fuel(&format!("(call $delete (i32.const {pointer}) (i32.const 3))"));
    assert_eq!(delete(0), delete(3) + "stored".len() as u64);
}

#[test]
fn memory_grows_to_64_pages() {
    let grow = |pages: u32| {
        let body = format!(
            "(i32.store8 (i32.const 0) (memory.grow (i32.const {pages}))) (call $output (i32.const 0) (i32.const 1))"
        );
        run(&body).unwrap().output
    };
    assert_eq!([grow(62), grow(63)], [[2], [0xff]]);
}

#[test]
fn each_invocation_has_a_fresh_instance_whose_start_function_is_metered() {
    let start = "(func $start (i32.store8 (i32.const 8) (i32.add (i32.load8_u (i32.const 8)) (i32.const 1)))) (start $start)";
    let counter = program(start, "(call $output (i32.const 8) (i32.const 1))");
    assert_eq!([(); 2].map(|()| invoke(&counter, Entry::Call("run"), MAX_FUEL).unwrap().output), [[1], [1]]);
    let endless = program("(func $start (loop $again (br $again))) (start $start)", "");
    assert_eq!(invoke(&endless, Entry::Call("run"), MAX_FUEL), Err(CallCause::OutOfFuel.into()));
}

#[test]
fn only_methods_can_be_called_and_input_needs_a_hook() {
    let contract: Program = program(r#"(func (export "_init")) (func (export "typed") (param i32))"#, "");
    assert_eq!(contract.methods().collect::<Vec<_>>(), ["run"]);
    assert!(invoke(&contract, Entry::Init, MAX_FUEL).is_ok());
    for entry in [Entry::Call("_init"), Entry::Call("typed"), Entry::Query("memory"), Entry::Migrate] {
        assert_eq!(invoke(&contract, entry, MAX_FUEL), Err(CallCause::NoMethod.into()), "{entry:?}");
    }
}
