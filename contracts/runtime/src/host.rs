//! The state of one invocation, and the functions that a contract imports to use it.

use crate::prices::{HOST_CALL, KEPT_BYTE, STORAGE_ACCESS};
use std::collections::BTreeMap;
use wasmi::errors::{LimiterError, MemoryError, TableError};
use wasmi::{Caller, Error, Func, Global, Memory, ResourceLimiter, Store, Val};
use witan_types::contract::{CallCause, MAX_DATA_KEY_BYTES, MAX_RESULT_BYTES};
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{Account, Op, codec};

pub(crate) const ABI_MODULE: &str = "witan1";
pub(crate) const MEMORY_EXPORT: &str = "memory";
pub(crate) const INIT: &str = "_init";
pub(crate) const MIGRATE: &str = "_migrate";
/// The size of an event's length in a result.
const EVENT_BYTES: usize = 4;

/// A contract's storage before an invocation.
pub trait Storage {
    /// The value of a key.
    fn get(&mut self, key: &[u8]) -> Option<Vec<u8>>;
}

/// The function that an invocation runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Entry<'a> {
    /// `_init`, which is optional.
    Init,
    /// `_migrate`, which is optional.
    Migrate,
    /// A method.
    Call(&'a str),
    /// A method that must not write, pay or emit.
    Query(&'a str),
}

/// The inputs of an invocation, besides the storage.
#[derive(Clone, Copy, Debug)]
pub struct Invocation<'a> {
    /// The function to run.
    pub entry: Entry<'a>,
    /// Its input.
    pub input: &'a [u8],
    /// The transaction's signer.
    pub signer: Account,
    /// The contract.
    pub contract: Account,
    /// The block time; Unix milliseconds.
    pub time_ms: u64,
    /// The amount that the signer pays to the contract.
    pub deposit: u128,
    /// The transaction's ops.
    pub ops: &'a [Op],
    /// The index of this op among them.
    pub op_index: u32,
    /// The fuel limit.
    pub fuel: u64,
}

/// The result of an invocation that succeeded.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Completion {
    /// The least fuel with which it succeeds.
    pub fuel_used: u64,
    /// The final value of each key that it wrote; `None` for a deleted one.
    pub writes: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    /// Its output.
    pub output: Vec<u8>,
    /// Its events, in order.
    pub events: Vec<Vec<u8>>,
    /// The sum of its payments to the signer.
    pub paid: u128,
}

/// The failure of an invocation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Trap {
    /// Its cause.
    pub cause: CallCause,
    /// The argument of `fail`, or 0.
    pub code: u32,
}

impl From<CallCause> for Trap {
    fn from(cause: CallCause) -> Trap {
        Trap { cause, code: 0 }
    }
}

/// A function of [`ABI_MODULE`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Import {
    Input,
    Context,
    Op,
    Get,
    Put,
    Delete,
    Pay,
    Emit,
    Output,
    Fail,
}

impl Import {
    pub(crate) fn named(name: &str) -> Option<Import> {
        use Import::*;
        let all = [Input, Context, Op, Get, Put, Delete, Pay, Emit, Output, Fail];
        all.into_iter().find(|import| import.signature().0 == name)
    }

    /// Its name, its number of `i32` parameters, and whether it returns an `i32`.
    pub(crate) fn signature(self) -> (&'static str, usize, bool) {
        match self {
            Import::Input => ("input", 2, true),
            Import::Context => ("context", 2, true),
            Import::Op => ("op", 3, true),
            Import::Get => ("get", 4, true),
            Import::Put => ("put", 4, false),
            Import::Delete => ("delete", 2, false),
            Import::Pay => ("pay", 1, false),
            Import::Emit => ("emit", 2, false),
            Import::Output => ("output", 2, false),
            Import::Fail => ("fail", 1, false),
        }
    }

    pub(crate) fn define(self, store: &mut Store<Host<'_>>) -> Func {
        type Guest<'a, 'h> = Caller<'a, Host<'h>>;
        match self {
            Import::Input => {
                Func::wrap(store, |guest: Guest<'_, '_>, out, cap| serve(guest, |it| it.input((out, cap))))
            }
            Import::Context => {
                Func::wrap(store, |guest: Guest<'_, '_>, out, cap| serve(guest, |it| it.context((out, cap))))
            }
            Import::Op => Func::wrap(store, |guest: Guest<'_, '_>, index, out, cap| {
                serve(guest, |it| it.op(index, (out, cap)))
            }),
            Import::Get => Func::wrap(store, |guest: Guest<'_, '_>, key, length, out, cap| {
                serve(guest, |it| it.get((key, length), (out, cap)))
            }),
            Import::Put => Func::wrap(store, |guest: Guest<'_, '_>, key, length, value, size| {
                serve(guest, |it| it.write((key, length), Some((value, size))))
            }),
            Import::Delete => Func::wrap(store, |guest: Guest<'_, '_>, key, length| {
                serve(guest, |it| it.write((key, length), None))
            }),
            Import::Pay => {
                Func::wrap(store, |guest: Guest<'_, '_>, amount| serve(guest, |it| it.pay(amount)))
            }
            Import::Emit => Func::wrap(store, |guest: Guest<'_, '_>, event, size| {
                serve(guest, |it| it.emit((event, size)))
            }),
            Import::Output => Func::wrap(store, |guest: Guest<'_, '_>, data, size| {
                serve(guest, |it| it.output((data, size)))
            }),
            Import::Fail => Func::wrap(store, |guest: Guest<'_, '_>, code| {
                serve(guest, |_| Err::<(), _>(Trap { cause: CallCause::Rejected, code }))
            }),
        }
    }
}

/// The state of one invocation.
pub(crate) struct Host<'a> {
    invocation: Invocation<'a>,
    storage: &'a mut dyn Storage,
    /// The instance's memory and fuel counter, once it exists.
    pub(crate) exports: Option<(Memory, Global)>,
    pub(crate) completion: Completion,
    event_bytes: usize,
    /// The reason for which an import has ended the invocation.
    pub(crate) trap: Option<Trap>,
}

impl<'a> Host<'a> {
    pub(crate) fn new(invocation: Invocation<'a>, storage: &'a mut dyn Storage) -> Host<'a> {
        Host {
            invocation,
            storage,
            exports: None,
            completion: Completion::default(),
            event_bytes: 0,
            trap: None,
        }
    }
}

/// Keeps a shortage of this node's memory from the contract, which would see it as a failed `memory.grow`. The module's own
/// limits bound the sizes.
impl ResourceLimiter for Host<'_> {
    fn memory_growing(&mut self, _: usize, desired: usize, max: Option<usize>) -> Result<bool, LimiterError> {
        Ok(max.is_some_and(|max| desired <= max))
    }

    fn memory_grow_failed(&mut self, _: &MemoryError) -> Result<(), LimiterError> {
        Err(LimiterError::ResourceLimiterDeniedAllocation)
    }

    fn table_growing(&mut self, _: usize, _: usize, _: Option<usize>) -> Result<bool, LimiterError> {
        Ok(true)
    }

    fn table_grow_failed(&mut self, _: &TableError) -> Result<(), LimiterError> {
        Err(LimiterError::ResourceLimiterDeniedAllocation)
    }

    fn instances(&self) -> usize {
        1
    }

    fn tables(&self) -> usize {
        1
    }

    fn memories(&self) -> usize {
        1
    }
}

/// A pointer and a length in the contract's memory.
type Span = (u32, u32);

/// One call of an import.
struct HostCall<'c, 'h> {
    host: &'c mut Host<'h>,
    memory: &'c mut [u8],
    fuel: i64,
}

fn serve<T>(
    mut guest: Caller<'_, Host<'_>>,
    import: impl FnOnce(&mut HostCall<'_, '_>) -> Result<T, Trap>,
) -> Result<T, Error> {
    let (memory, counter) = guest.data().exports.ok_or_else(|| Error::new("the instance is incomplete"))?;
    let fuel = counter.get(&guest).i64().unwrap_or(-1);
    let (memory, host) = memory.data_and_store_mut(&mut guest);
    let mut call = HostCall { host, memory, fuel };
    let result = call.charge(HOST_CALL).and_then(|()| import(&mut call));
    let fuel = call.fuel;
    counter.set(&mut guest, Val::I64(fuel))?;
    result.map_err(|trap| {
        guest.data_mut().trap = Some(trap);
        Error::new("an import has trapped")
    })
}

impl HostCall<'_, '_> {
    fn charge(&mut self, fuel: u64) -> Result<(), Trap> {
        self.fuel = self.fuel.saturating_sub_unsigned(fuel);
        if self.fuel < 0 { Err(CallCause::OutOfFuel.into()) } else { Ok(()) }
    }

    fn span(&mut self, (pointer, length): Span) -> Result<&mut [u8], Trap> {
        let bytes = self.memory.get_mut(pointer as usize..).and_then(|rest| rest.get_mut(..length as usize));
        bytes.ok_or(CallCause::BadPointer.into())
    }

    /// Copies at most `limit` bytes from the contract, at `price` each.
    fn read(&mut self, span: Span, limit: usize, price: u64) -> Result<Vec<u8>, Trap> {
        if span.1 as usize > limit {
            return Err(CallCause::LimitExceeded.into());
        }
        self.charge(price * u64::from(span.1))?;
        self.span(span).map(|bytes| bytes.to_vec())
    }

    fn read_key(&mut self, span: Span, price: u64) -> Result<Vec<u8>, Trap> {
        self.charge(STORAGE_ACCESS)?;
        if span.1 == 0 {
            Err(CallCause::LimitExceeded.into())
        } else {
            self.read(span, MAX_DATA_KEY_BYTES, price)
        }
    }

    /// Copies what fits to the contract, and returns the full length. All of it is charged, because the host has loaded it.
    fn answer(&mut self, bytes: Option<&[u8]>, out: Span) -> Result<i32, Trap> {
        self.charge(bytes.map_or(0, <[u8]>::len) as u64)?;
        self.span(out)?.iter_mut().zip(bytes.unwrap_or_default()).for_each(|(to, from)| *to = *from);
        Ok(bytes.map_or(-1, |bytes| i32::try_from(bytes.len()).unwrap_or(i32::MAX)))
    }

    fn require_writable(&self) -> Result<(), Trap> {
        if matches!(self.host.invocation.entry, Entry::Query(_)) {
            Err(CallCause::ReadOnly.into())
        } else {
            Ok(())
        }
    }

    fn input(&mut self, out: Span) -> Result<i32, Trap> {
        self.answer(Some(self.host.invocation.input), out)
    }

    fn context(&mut self, out: Span) -> Result<i32, Trap> {
        let Invocation { signer, contract, time_ms, deposit, op_index, .. } = self.host.invocation;
        self.answer(Some(&codec::encode(&(signer, contract, time_ms, deposit, op_index))), out)
    }

    fn op(&mut self, index: u32, out: Span) -> Result<i32, Trap> {
        let encoded = self.host.invocation.ops.get(index as usize).map(codec::encode);
        self.answer(encoded.as_deref(), out)
    }

    fn get(&mut self, key: Span, out: Span) -> Result<i32, Trap> {
        let key = self.read_key(key, 1)?;
        let written = self.host.completion.writes.get(&key).cloned();
        let value = written.unwrap_or_else(|| self.host.storage.get(&key));
        self.answer(value.as_deref(), out)
    }

    fn write(&mut self, key: Span, value: Option<Span>) -> Result<(), Trap> {
        self.require_writable()?;
        let key = self.read_key(key, 1 + KEPT_BYTE)?;
        let value = value.map(|value| self.read(value, MAX_VALUE_BYTES, 1 + KEPT_BYTE)).transpose()?;
        if value.is_none() {
            // The ledger loads the value that a delete removes.
            let stored = self.host.storage.get(&key);
            self.charge(stored.map_or(0, |stored| stored.len()) as u64)?;
        }
        self.host.completion.writes.insert(key, value);
        Ok(())
    }

    fn pay(&mut self, pointer: u32) -> Result<(), Trap> {
        self.require_writable()?;
        let amount = self.read((pointer, 16), 16, 1)?.try_into().map_or(0, u128::from_le_bytes);
        let paid = &mut self.host.completion.paid;
        *paid = paid.checked_add(amount).ok_or(CallCause::LimitExceeded)?;
        Ok(())
    }

    fn emit(&mut self, event: Span) -> Result<(), Trap> {
        self.require_writable()?;
        let used = self.host.completion.output.len() + self.host.event_bytes + EVENT_BYTES;
        let event = self.read(
            event,
            MAX_RESULT_BYTES.checked_sub(used).ok_or(CallCause::LimitExceeded)?,
            1 + KEPT_BYTE,
        )?;
        self.host.event_bytes += EVENT_BYTES + event.len();
        self.host.completion.events.push(event);
        Ok(())
    }

    fn output(&mut self, output: Span) -> Result<(), Trap> {
        self.host.completion.output =
            self.read(output, MAX_RESULT_BYTES - self.host.event_bytes, 1 + KEPT_BYTE)?;
        Ok(())
    }
}
