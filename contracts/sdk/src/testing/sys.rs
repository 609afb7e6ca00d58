//! The ledger's functions for a contract that runs natively. A trap unwinds to [`run`].

use super::{Cause, Outcome};
use crate::codec::encode;
use crate::op::{CALL_TAG, TRANSFER_TAG};
use crate::{Call, Error, Op};
use std::boxed::Box;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{catch_unwind, resume_unwind};
use std::vec::Vec;

const MAX_KEY_BYTES: usize = 160;
const MAX_VALUE_BYTES: usize = 64 * 1024;
const MAX_RESULT_BYTES: usize = 16 * 1024;
/// The size of an event's length in a result.
const EVENT_BYTES: usize = 4;
const GET_TAG: u8 = 5;

pub(super) type Storage = BTreeMap<Vec<u8>, Vec<u8>>;

/// The state of one invocation.
#[derive(Default)]
pub(super) struct Frame {
    pub(super) context: Vec<u8>,
    pub(super) input: Vec<u8>,
    pub(super) ops: Vec<Vec<u8>>,
    pub(super) is_query: bool,
    pub(super) storage: Storage,
    pub(super) outcome: Outcome,
}

std::thread_local! {
    static FRAME: RefCell<Option<Frame>> = const { RefCell::new(None) };
}

pub(super) fn run(method: fn(), frame: Frame) -> Result<Frame, Cause> {
    FRAME.set(Some(frame));
    let result = catch_unwind(method);
    let frame = FRAME.take().expect("a contract must not use a test host");
    result.map(|()| frame).map_err(|payload| payload.downcast().map_or(Cause::Panicked, |cause| *cause))
}

/// An op in the ledger's encoding.
pub(super) fn encode_op(op: &Op) -> Vec<u8> {
    match op {
        Op::Transfer { to, amount } => encode(&(TRANSFER_TAG, to, amount)),
        Op::Call(Call { contract, method, input, deposit, withdraw }) => {
            let fuel = 0_u64;
            encode(&(CALL_TAG, contract, method, input, fuel, deposit, withdraw))
        }
        Op::Other => encode(&(GET_TAG, "key")),
    }
}

/// Unlike a panic, it prints nothing.
fn trap(cause: Cause) -> ! {
    resume_unwind(Box::new(cause))
}

fn limit(is_within: bool) {
    if !is_within {
        trap(Cause::LimitExceeded);
    }
}

fn with_frame<T>(act: impl FnOnce(&mut Frame) -> T) -> T {
    FRAME.with_borrow_mut(|frame| {
        act(frame.as_mut().expect("call a contract's methods through `testing::Host`"))
    })
}

fn with_writable<T>(act: impl FnOnce(&mut Frame) -> T) -> T {
    with_frame(|frame| if frame.is_query { trap(Cause::ReadOnly) } else { act(frame) })
}

fn checked(key: &[u8]) -> &[u8] {
    limit((1..=MAX_KEY_BYTES).contains(&key.len()));
    key
}

fn check_size(Outcome { output, events, .. }: &Outcome) {
    limit(
        output.len() + events.iter().map(|event| EVENT_BYTES + event.len()).sum::<usize>()
            <= MAX_RESULT_BYTES,
    );
}

pub(crate) fn input() -> Vec<u8> {
    with_frame(|frame| frame.input.clone())
}

pub(crate) fn context() -> Vec<u8> {
    with_frame(|frame| frame.context.clone())
}

pub(crate) fn op(index: u32) -> Option<Vec<u8>> {
    with_frame(|frame| frame.ops.get(index as usize).cloned())
}

pub(crate) fn get(key: &[u8]) -> Option<Vec<u8>> {
    with_frame(|frame| frame.storage.get(checked(key)).cloned())
}

pub(crate) fn put(key: &[u8], value: &[u8]) {
    with_writable(|frame| {
        limit(value.len() <= MAX_VALUE_BYTES);
        frame.storage.insert(checked(key).into(), value.into());
    });
}

pub(crate) fn delete(key: &[u8]) {
    with_writable(|frame| frame.storage.remove(checked(key)));
}

pub(crate) fn pay(amount: u128) {
    with_writable(|Frame { outcome, .. }| {
        outcome.paid = outcome.paid.checked_add(amount).unwrap_or_else(|| trap(Cause::LimitExceeded));
    });
}

pub(crate) fn emit(event: &[u8]) {
    with_writable(|frame| {
        frame.outcome.events.push(event.into());
        check_size(&frame.outcome);
    });
}

pub(crate) fn output(output: &[u8]) {
    with_frame(|frame| {
        frame.outcome.output = output.into();
        check_size(&frame.outcome);
    });
}

pub(crate) fn fail(code: u32) -> ! {
    trap(Error(code).into())
}
