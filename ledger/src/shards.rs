//! The messages and records that add and retire shards. The protocol is in docs/protocol.md, "Adding and retiring shards".

#[cfg(test)]
mod tests;

pub use crate::model::messages::shards::{ShardList, ShardMessage};
pub use crate::tables::directory::rebalancer::Rebalancer;
pub use crate::tables::directory::shards::{ShardRecord, ShardStage};
