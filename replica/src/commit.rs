//! The stages after execution: sealing the result, and writing block and seal to the ledger.

mod collection;
mod lazy;
mod sealing;
mod writes;

pub(crate) use collection::Collection;
pub(crate) use lazy::Lazy;
pub(crate) use sealing::{MAX_UNSEALED, Sealing};
pub(crate) use writes::WriteQueue;
