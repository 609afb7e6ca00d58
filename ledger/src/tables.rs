//! The tables: all state of a group except users' keys. They are in memory while the node runs.
//!
//! A table's fields are private, and each method that changes one also records the change. `flush` hands a block's
//! [records](crate::model::records) to execution, and `restore` reads one back, so a reopened table equals the one in
//! memory. No table calls a protocol.

pub(crate) mod access;
pub(crate) mod attempts;
pub(crate) mod channels;
pub(crate) mod configuration;
pub(crate) mod coordinator;
pub mod directory;
pub(crate) mod effects;
pub(crate) mod ended;
pub(crate) mod epochs;
pub(crate) mod expiry;
pub mod locks;
pub(crate) mod moves;
pub(crate) mod ownership;
pub(crate) mod participant;
pub(crate) mod reading;
pub(crate) mod recovery;
pub(crate) mod repairs;
pub(crate) mod routes;
pub(crate) mod tenure;
pub(crate) mod verdicts;
