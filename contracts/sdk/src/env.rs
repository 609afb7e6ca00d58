//! The transaction in which a method runs.

use crate::codec::encode;
use crate::{Account, Error, Op, sys};
use borsh::BorshSerialize;

/// The field of the context that starts at this byte.
fn field<const START: usize, const BYTES: usize>() -> [u8; BYTES] {
    sys::context().get(START..).and_then(<[u8]>::first_chunk).copied().unwrap_or([0; BYTES])
}

/// The transaction's signer. In a query, it is whatever the client claims.
pub fn signer() -> Account {
    Account(field::<0, 32>())
}

/// This contract's address.
pub fn contract() -> Account {
    Account(field::<32, 32>())
}

/// The block's time, in Unix milliseconds.
pub fn time_ms() -> u64 {
    u64::from_le_bytes(field::<64, 8>())
}

/// The native balance that this call moves from the signer to the contract. Only `payable` methods accept any.
pub fn deposit() -> u128 {
    u128::from_le_bytes(field::<72, 16>())
}

/// This op's index in the transaction.
pub fn op_index() -> u32 {
    u32::from_le_bytes(field::<88, 4>())
}

/// The op at an offset from this one: 1 is the next, and -1 the previous. The transaction takes effect only if that op
/// succeeds too.
///
/// Use a constant offset. If callers can choose it, or the contract searches, one payment can satisfy two calls.
pub fn neighbour(offset: i32) -> Option<Op> {
    Op::decode(&sys::op(op_index().checked_add_signed(offset)?)?)
}

/// Pays native balance from the contract to the signer. A call's payments must sum to its `withdraw`.
pub fn pay(amount: u128) {
    sys::pay(amount);
}

/// Emits an event. The output and the events of a call may take 16 KiB, where each event counts 4 bytes more.
pub fn emit(event: &(impl BorshSerialize + ?Sized)) {
    sys::emit(&encode(event));
}

/// Ends the transaction without effect, as returning the error would.
pub fn fail(error: impl Into<Error>) -> ! {
    sys::fail(error.into().0)
}
