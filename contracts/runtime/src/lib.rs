//! The runtime of WebAssembly contracts. It is pure: a call's result and fuel follow from its inputs alone.
//!
//! Witan meters contracts itself, so that upgrading the interpreter cannot change a replayed result. [`Program::compile`]
//! validates a module, injects counters of fuel and call depth, and hands it to wasmi. Witan's limits are below wasmi's,
//! and no text or error of a library reaches a result. `docs/protocol.md`, "Contracts", lists the limits and prices.
//!
//! Start reading at `program.rs`. `module.rs` and its folder rewrite modules, and `host.rs` has their imports.

mod cache;
mod error;
mod host;
mod module;
mod prices;
mod program;

pub use cache::CodeCache;
pub use error::ModuleError;
pub use host::{Completion, Entry, Invocation, Storage, Trap};
pub use prices::load_fuel;
pub use program::Program;
