//! Transactions and reads across several groups.

mod apart;
mod bank;
mod reads;
mod rehosting;
mod shards;
pub(crate) mod some_groups;
mod three_phase;
