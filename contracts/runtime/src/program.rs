//! A compiled contract. Each invocation gets a fresh instance, so nothing but storage lasts between them.

use crate::error::ModuleError;
use crate::host::{Completion, Entry, Host, INIT, Import, Invocation, MEMORY_EXPORT, MIGRATE, Storage, Trap};
use crate::module::limits::MAX_CALL_DEPTH;
use crate::module::{DEPTH_EXPORT, FUEL_EXPORT, Metered, START_EXPORT, meter};
use std::collections::BTreeSet;
use std::panic::{UnwindSafe, catch_unwind};
use wasmi::{CompilationMode, Config, Engine, Error, Extern, Instance, Module, Store, TrapCode, Val};
use witan_types::contract::{CallCause, is_method_name};

/// Far above what 256 frames of 1,024 values need, so that wasmi's limits never decide a result.
const WASMI_FRAMES: usize = 1_024;
const WASMI_STACK_BYTES: usize = 32 * 1024 * 1024;

/// A validated, metered and compiled module.
#[derive(Debug)]
pub struct Program {
    module: Module,
    imports: Vec<Import>,
    entries: BTreeSet<String>,
    instance_fuel: u64,
}

pub(crate) fn engine() -> Engine {
    let mut config = Config::default();
    config
        .compilation_mode(CompilationMode::Eager)
        .set_max_recursion_depth(WASMI_FRAMES)
        .set_max_stack_height(WASMI_STACK_BYTES)
        // Each cached program would keep the stack of its deepest call.
        .set_max_cached_stacks(0);
    Engine::new(&config)
}

/// Runs wasmi's translator. A panic in it would stop every node with this build, and again at each replay.
fn translated(translate: impl FnOnce() -> Result<Module, Error> + UnwindSafe) -> Result<Module, ModuleError> {
    catch_unwind(translate).map_err(|_| ModuleError::Untranslatable)?.map_err(|error| {
        // Wasmi does not export the type of this error.
        let why = error.to_string();
        assert!(!why.contains("out of system memory"), "the interpreter failed to compile a contract: {why}");
        ModuleError::Invalid(why)
    })
}

impl Program {
    /// Validates and compiles a module.
    ///
    /// # Errors
    /// If it is not a valid contract.
    ///
    /// # Panics
    /// If this node is out of memory.
    pub fn compile(code: &[u8]) -> Result<Program, ModuleError> {
        let Metered { bytes, imports, entries, instance_fuel } = meter(code)?;
        // An engine never frees code, so each program has its own.
        let module = translated(|| Module::new(&engine(), bytes))?;
        Ok(Program { module, imports, entries, instance_fuel })
    }

    /// The methods that calls may name, in ascending order.
    pub fn methods(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().map(String::as_str).filter(|name| is_method_name(name))
    }

    /// The fuel that every call needs before its first instruction.
    pub fn instance_fuel(&self) -> u64 {
        self.instance_fuel
    }

    /// Runs a function. It changes nothing: the caller applies the writes of the result.
    ///
    /// # Errors
    /// If the function is missing, fails or traps.
    ///
    /// # Panics
    /// If this node is out of memory. Other nodes would succeed, so that must not become a result.
    pub fn invoke(&self, invocation: Invocation<'_>, storage: &mut dyn Storage) -> Result<Completion, Trap> {
        let (name, is_hook) = match invocation.entry {
            Entry::Init => (INIT, true),
            Entry::Migrate => (MIGRATE, true),
            Entry::Call(name) | Entry::Query(name) => (name, false),
        };
        if !self.entries.contains(name) || !(is_hook || is_method_name(name)) {
            let is_optional = is_hook && invocation.input.is_empty();
            return if is_optional { Ok(Completion::default()) } else { Err(CallCause::NoMethod.into()) };
        }
        let limit = i64::try_from(invocation.fuel).unwrap_or(i64::MAX);
        let fuel = limit.saturating_sub_unsigned(self.instance_fuel);
        if fuel < 0 {
            return Err(CallCause::OutOfFuel.into());
        }
        let mut store = Store::new(self.module.engine(), Host::new(invocation, storage));
        store.limiter(|host| host);
        let left = self.run(&mut store, name, fuel);
        let left =
            left.unwrap_or_else(|error| panic!("the interpreter failed to run a valid contract: {error}"))?;
        Ok(Completion { fuel_used: limit.abs_diff(left), ..store.into_data().completion })
    }

    /// Returns the fuel that is left. The outer error is a failure of this node.
    fn run(&self, store: &mut Store<Host<'_>>, name: &str, fuel: i64) -> Result<Result<i64, Trap>, Error> {
        let imports: Vec<Extern> = self.imports.iter().map(|import| import.define(store).into()).collect();
        let instance = Instance::new(&mut *store, &self.module, &imports)?;
        let exports =
            instance.get_memory(&*store, MEMORY_EXPORT).zip(instance.get_global(&*store, FUEL_EXPORT));
        let (memory, counter) = exports.ok_or_else(|| Error::new("the instance lacks an export"))?;
        store.data_mut().exports = Some((memory, counter));
        counter.set(&mut *store, Val::I64(fuel))?;
        let functions = [START_EXPORT, name].map(|name| instance.get_func(&*store, name));
        let result = functions.into_iter().flatten().try_for_each(|it| it.call(&mut *store, &[], &mut []));
        let left = counter.get(&*store).i64().unwrap_or(-1);
        let depth = || instance.get_global(&*store, DEPTH_EXPORT).and_then(|it| it.get(&*store).i32());
        Ok(match (result, store.data().trap) {
            _ if left < 0 => Err(CallCause::OutOfFuel.into()),
            (Ok(()), _) => Ok(left),
            (Err(_), Some(trap)) => Err(trap),
            (Err(_), None) if depth() > Some(MAX_CALL_DEPTH) => Err(CallCause::CallDepth.into()),
            (Err(error), None) => Err(error.as_trap_code().and_then(cause_of).ok_or(error)?.into()),
        })
    }
}

/// The cause of a trap that the WebAssembly standard defines.
fn cause_of(trap: TrapCode) -> Option<CallCause> {
    match trap {
        TrapCode::UnreachableCodeReached => Some(CallCause::Unreachable),
        TrapCode::MemoryOutOfBounds => Some(CallCause::BadPointer),
        TrapCode::TableOutOfBounds | TrapCode::IndirectCallToNull | TrapCode::BadSignature => {
            Some(CallCause::BadIndirectCall)
        }
        TrapCode::IntegerDivisionByZero | TrapCode::IntegerOverflow | TrapCode::BadConversionToInteger => {
            Some(CallCause::Arithmetic)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_of_the_translator_refuses_the_module() {
        assert_eq!(translated(|| panic!("a bug")).unwrap_err(), ModuleError::Untranslatable);
    }

    #[test]
    #[should_panic(expected = "failed to compile")]
    fn a_shortage_of_memory_does_not_become_a_result() {
        drop(translated(|| Err(Error::new("out of system memory"))));
    }
}
