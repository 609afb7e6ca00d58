//! Safe wrappers of the ledger's functions. `testing/sys.rs` is their native counterpart.

use alloc::vec::Vec;

/// Enough for most values, so that they take one call.
const FIRST_CAPACITY: usize = 256;

mod ledger {
    // SAFETY: these are the signatures of the ABI. Each function touches only the ranges that it is given.
    #[link(wasm_import_module = "witan1")]
    unsafe extern "C" {
        pub(super) fn input(out: *mut u8, capacity: usize) -> isize;
        pub(super) fn context(out: *mut u8, capacity: usize) -> isize;
        pub(super) fn op(index: u32, out: *mut u8, capacity: usize) -> isize;
        pub(super) fn get(key: *const u8, key_length: usize, out: *mut u8, capacity: usize) -> isize;
        pub(super) fn put(key: *const u8, key_length: usize, value: *const u8, length: usize);
        pub(super) fn delete(key: *const u8, key_length: usize);
        pub(super) safe fn pay(amount: &[u8; 16]);
        pub(super) fn emit(event: *const u8, length: usize);
        pub(super) fn output(output: *const u8, length: usize);
        pub(super) safe fn fail(code: u32) -> !;
    }
}

/// Collects the bytes of a function that copies what fits, and returns their full length or -1.
fn fetch(copy: impl Fn(*mut u8, usize) -> isize) -> Option<Vec<u8>> {
    let mut capacity = FIRST_CAPACITY;
    loop {
        let mut bytes = Vec::with_capacity(capacity);
        let length = usize::try_from(copy(bytes.as_mut_ptr(), capacity)).ok()?;
        if length <= capacity {
            // SAFETY: the ledger has written this many bytes.
            unsafe { bytes.set_len(length) };
            return Some(bytes);
        }
        capacity = length;
    }
}

pub(crate) fn input() -> Vec<u8> {
    // SAFETY: `fetch` passes a writable range.
    fetch(|out, capacity| unsafe { ledger::input(out, capacity) }).unwrap_or_default()
}

pub(crate) fn context() -> [u8; 92] {
    let mut bytes = [0; 92];
    // SAFETY: the range is the array.
    unsafe { ledger::context(bytes.as_mut_ptr(), bytes.len()) };
    bytes
}

pub(crate) fn op(index: u32) -> Option<Vec<u8>> {
    // SAFETY: `fetch` passes a writable range.
    fetch(|out, capacity| unsafe { ledger::op(index, out, capacity) })
}

pub(crate) fn get(key: &[u8]) -> Option<Vec<u8>> {
    // SAFETY: the key is a slice, and `fetch` passes a writable range.
    fetch(|out, capacity| unsafe { ledger::get(key.as_ptr(), key.len(), out, capacity) })
}

pub(crate) fn put(key: &[u8], value: &[u8]) {
    // SAFETY: both ranges are slices.
    unsafe { ledger::put(key.as_ptr(), key.len(), value.as_ptr(), value.len()) }
}

pub(crate) fn delete(key: &[u8]) {
    // SAFETY: the range is a slice.
    unsafe { ledger::delete(key.as_ptr(), key.len()) }
}

pub(crate) fn pay(amount: u128) {
    ledger::pay(&amount.to_le_bytes());
}

pub(crate) fn emit(event: &[u8]) {
    // SAFETY: the range is a slice.
    unsafe { ledger::emit(event.as_ptr(), event.len()) }
}

pub(crate) fn output(output: &[u8]) {
    // SAFETY: the range is a slice.
    unsafe { ledger::output(output.as_ptr(), output.len()) }
}

pub(crate) fn fail(code: u32) -> ! {
    ledger::fail(code)
}
