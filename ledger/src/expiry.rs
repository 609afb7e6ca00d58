//! The limits on keys that expire by block time. The rules are in docs/protocol.md, "Expiring keys".

#[cfg(test)]
mod tests;

pub use crate::execute::expiry::MAX_SWEPT_KEYS;
pub use crate::tables::expiry::MAX_EXPIRING_KEYS;
