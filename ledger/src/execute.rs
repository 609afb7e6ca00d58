//! Block execution. Its result depends only on the previous state and the block, so every node computes the same.
//!
//! `block.rs` lists a block's phases. Each protocol (`two_phase`, `witness`, `moves`, `expiry`, `governance`, `shards`,
//! `epochs`, `repair`) is a struct of references to the tables that it may touch, which `state.rs` hands out.

mod block;
pub(crate) mod contracts;
mod epochs;
pub(crate) mod expiry;
mod footprint;
pub(crate) mod fuel;
mod governance;
mod group;
mod moves;
mod overlay;
mod pending;
mod prepared;
mod repair;
mod runner;
mod shards;
mod simulate;
mod state;
#[cfg(test)]
mod tests;
mod three_phase;
mod two_phase;
mod view;
mod witness;

pub use crate::model::transaction::{MAX_READ_BYTES, groups_of, keys, read_size};
pub use block::SignatureCheck;
pub(crate) use block::{enter_epoch, execute_block};
pub use footprint::Footprint;
pub(crate) use footprint::{KeyWrite, PartEvent};
pub(crate) use overlay::Overlay;
pub(crate) use pending::RECEIPT_BYTES;
pub use pending::{Execution, MAX_LOADED_BYTES, MAX_RECEIPT_BYTES, Stopped};
pub(crate) use prepared::PreparedPart;
#[expect(deprecated, reason = "a released path")]
pub use simulate::try_part;
pub use simulate::{PartOutcome, Simulated, TriedPart, put_together, try_part_under};
pub(crate) use state::GroupState;
pub(crate) use two_phase::PREPARE_BYTES;
pub(crate) use view::LedgerView;
pub use view::StateView;
