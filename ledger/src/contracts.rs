//! Contracts outside blocks: checking a module, queries, and estimates of fuel. `docs/protocol.md`, "Contracts", has the rules.

#[cfg(test)]
mod tests;

pub use crate::execute::contracts::dry_run::{Estimate, Query, estimate, query};
pub use crate::execute::fuel::TRANSACTION_FUEL;
pub use witan_wasm::{CodeCache, ModuleError, Program};
