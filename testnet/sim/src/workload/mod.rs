//! Simulated clients and operators.

pub(crate) mod clients;
pub(crate) mod contracts;
pub(crate) mod flood;
mod leases;
mod membership;
pub(crate) mod mirrors;
pub(crate) mod moves;
pub(crate) mod operators;
pub(crate) mod overload;
pub(crate) mod prediction;
pub(crate) mod reads;
mod reshaping;
pub(crate) mod shards;
pub(crate) mod surge;
