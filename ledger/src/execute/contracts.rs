//! Runs a deploy, an upgrade or a call on the overlay. It writes nothing, and returns the op's [`Effect`].

pub(crate) mod dry_run;

use super::fuel::{Demand, Fuel};
use super::overlay::Overlay;
use crate::model::effects::{Effect, module_writes};
use crate::model::faults::{Planted, PlantedFault};
use crate::model::value::{Entry, Value};
use std::sync::Arc;
use witan_types::contract::{
    CallCause, CallFailure, CallResult, Descriptor, MAX_CODE_BYTES, code_keys, data_key, descriptor_key,
    event_count_key,
};
use witan_types::{Account, Hash, Key, Op, Transaction, Wire as _, sha256};
use witan_wasm::{self as wasm, CodeCache, Completion, Invocation, Program, Storage, Trap, load_fuel};

/// The most code that one transaction may load in a shard. With its fuel, this bounds its time.
const MAX_PART_CODE_BYTES: usize = 2 * MAX_CODE_BYTES;

type Writes = Vec<(Key, Option<Vec<u8>>)>;

fn bytes_of(entry: &Entry) -> Option<&Vec<u8>> {
    if let Value::Bytes(bytes) = &entry.value { Some(bytes) } else { None }
}

/// Decodes the entry of a descriptor's key.
pub(crate) fn descriptor_in(entry: Option<&Entry>) -> Option<Descriptor> {
    Descriptor::decode(bytes_of(entry?)?).ok()
}

fn failure(index: usize, Trap { cause, code }: Trap) -> CallFailure {
    CallFailure { op: u8::try_from(index).unwrap_or(u8::MAX), cause, code }
}

/// The block fuel needed by the ops whose contracts `is_here` accepts.
///
/// # Errors
/// If they have too much code.
pub(super) fn demand(
    overlay: &mut Overlay<'_>,
    fuel: &Fuel,
    transaction: &Transaction,
    is_here: impl Fn(&Key) -> bool,
) -> Result<Demand, CallFailure> {
    let (mut demand, mut code_bytes) = (Demand::default(), 0);
    for (index, op) in transaction.ops.iter().enumerate() {
        let key = op.contract(&transaction.signer).map(|contract| descriptor_key(&contract));
        let Some(key) = key.filter(&is_here) else { continue };
        demand.fuel = demand.fuel.saturating_add(op.fuel().unwrap_or(0));
        if let Some(code) = op.code() {
            // New code always pays, because an invalid module is never cached.
            code_bytes += code.len();
            demand.load += load_fuel(code.len());
        } else if let Some(Descriptor { code_hash, code_bytes: bytes, .. }) =
            descriptor_in(overlay.entry(&key))
            && !demand.modules.contains(&code_hash)
        {
            code_bytes += bytes as usize;
            demand.load += if fuel.has_paid_for(&code_hash) { 0 } else { load_fuel(bytes as usize) };
            demand.modules.push(code_hash);
        }
        if code_bytes > MAX_PART_CODE_BYTES {
            return Err(failure(index, CallCause::TooMuchCode.into()));
        }
    }
    Ok(Demand { fuel: demand.fuel.saturating_add(demand.load), ..demand })
}

/// A contract's storage on the overlay.
struct Data<'a, 'v> {
    overlay: &'a mut Overlay<'v>,
    prefix: &'a Key,
}

fn prefixed(prefix: &Key, name: &[u8]) -> Key {
    Key([&prefix.0, name].concat())
}

impl Storage for Data<'_, '_> {
    fn get(&mut self, name: &[u8]) -> Option<Vec<u8>> {
        self.overlay.entry(&prefixed(self.prefix, name)).and_then(bytes_of).cloned()
    }
}

/// The context in which the contract ops of one transaction run.
pub(super) struct Contracts<'a, 'v> {
    pub(super) overlay: &'a mut Overlay<'v>,
    pub(super) cache: &'a CodeCache,
    pub(super) signer: Account,
    pub(super) ops: &'a [Op],
    /// The block's time; Unix milliseconds.
    pub(super) now_ms: u64,
    pub(super) planted: Planted,
}

impl<'a> Contracts<'a, '_> {
    /// Runs the op at `index`, which must be a contract op, as it is declared.
    pub(super) fn execute(&mut self, index: usize, op: &'a Op) -> Result<Effect, CallFailure> {
        let (effect, paid) = self.run(index, op, op.fuel().unwrap_or(0))?;
        let withdraw = if let Op::Call { withdraw, .. } = op { *withdraw } else { 0 };
        if paid != withdraw && !self.planted.is(PlantedFault::WithdrawalWithoutPay) {
            return Err(failure(index, CallCause::WrongWithdrawal.into()));
        }
        Ok(effect)
    }

    /// Returns an op's effect with this fuel, and the sum of its payments.
    fn run(&mut self, index: usize, op: &'a Op, fuel: u64) -> Result<(Effect, u128), CallFailure> {
        self.try_run(index, op, fuel).map_err(|trap| failure(index, trap))
    }

    fn try_run(&mut self, index: usize, op: &'a Op, fuel: u64) -> Result<(Effect, u128), Trap> {
        let contract = op.contract(&self.signer).ok_or(CallCause::NoContract)?;
        let descriptor = self.descriptor(&contract);
        let (mut writes, mut is_cached) = (Writes::new(), true);
        let (program, entry, input, deposit) = match (op, descriptor) {
            (Op::Deploy { .. }, Some(_)) => return Err(CallCause::ContractExists.into()),
            (Op::Deploy { code, admin, input, .. }, None) => {
                (self.install(&contract, code, *admin, &mut writes)?, wasm::Entry::Init, input, 0)
            }
            (Op::Upgrade { .. }, Some(descriptor)) if descriptor.admin != Some(self.signer) => {
                return Err(CallCause::NotAdmin.into());
            }
            (Op::Upgrade { code, admin, input, .. }, Some(_)) => {
                (self.install(&contract, code, *admin, &mut writes)?, wasm::Entry::Migrate, input, 0)
            }
            (Op::Call { method, input, deposit, .. }, Some(descriptor)) => {
                let program = self.load(&contract, descriptor.code_hash, &mut is_cached)?;
                (program, wasm::Entry::Call(method), input, *deposit)
            }
            _ => return Err(CallCause::NoContract.into()),
        };
        let prefix = data_key(&contract, b"");
        let invocation = Invocation { input, deposit, ..self.invocation(contract, entry, index, fuel) };
        let Completion { fuel_used, writes: data, output, events, paid } =
            program.invoke(invocation, &mut Data { overlay: self.overlay, prefix: &prefix })?;
        writes.extend(data.into_iter().map(|(name, value)| (prefixed(&prefix, &name), value)));
        let first_event = self.count_events(&contract, events.len(), &mut writes);
        let fuel_used = fuel_used + u64::from(!is_cached && self.planted.is(PlantedFault::CacheHitsCostLess));
        let (op, result) =
            (u8::try_from(index).unwrap_or(u8::MAX), CallResult { fuel_used, output, first_event, events });
        Ok((Effect { op, writes, result }, paid))
    }

    fn descriptor(&mut self, contract: &Account) -> Option<Descriptor> {
        descriptor_in(self.overlay.entry(&descriptor_key(contract)))
    }

    /// An invocation without input and deposit.
    fn invocation(
        &self,
        contract: Account,
        entry: wasm::Entry<'a>,
        index: usize,
        fuel: u64,
    ) -> Invocation<'a> {
        let Contracts { signer, ops, now_ms: time_ms, .. } = *self;
        let op_index = u32::try_from(index).unwrap_or(u32::MAX);
        Invocation { entry, input: &[], signer, contract, time_ms, deposit: 0, ops, op_index, fuel }
    }

    /// Compiles new code, and adds the writes that store it.
    fn install(
        &self,
        contract: &Account,
        code: &[u8],
        admin: Option<Account>,
        writes: &mut Writes,
    ) -> Result<Arc<Program>, CallCause> {
        let code_hash = sha256(&[code]);
        let program = self.cache.load(code_hash, || code.to_vec()).map_err(|_| CallCause::InvalidCode)?;
        writes.extend(module_writes(contract, code, code_hash, admin));
        Ok(program)
    }

    fn load(&self, contract: &Account, hash: Hash, is_cached: &mut bool) -> Result<Arc<Program>, CallCause> {
        let read = || {
            *is_cached = false;
            // Only a peek: bytes that the block counts as loaded must not depend on the cache.
            let chunks = code_keys(contract).map(|key| self.overlay.peek(&key));
            chunks.iter().flatten().filter_map(bytes_of).flatten().copied().collect()
        };
        self.cache.load(hash, read).map_err(|_| CallCause::InvalidCode)
    }

    /// Adds the write that counts new events, and returns the number of the first.
    fn count_events(&mut self, contract: &Account, events: usize, writes: &mut Writes) -> u64 {
        if events == 0 {
            return 0;
        }
        let key = event_count_key(contract);
        let stored = self.overlay.entry(&key).and_then(bytes_of).and_then(|bytes| bytes.first_chunk());
        let first = stored.copied().map_or(0, u64::from_le_bytes);
        writes.push((key, Some(first.saturating_add(events as u64).to_le_bytes().to_vec())));
        first
    }
}
