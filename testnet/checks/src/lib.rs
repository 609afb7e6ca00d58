//! Fault types and correctness checks, shared by the simulator and local networks.
//!
//! - [`faults`] defines the fault types and predicts their effect on safety and liveness.
//! - [`timeline`] has the schedule and the observations of a scenario.
//! - [`history`] checks a recorded transaction history for strict serializability.
//! - [`workload`] has the self-checking bank and list-append workloads.
//! - [`failover`] moves a client to the next node when one fails.
//! - [`check`] verifies the invariants ([`Promise`]) of a running network over JSON-RPC.

pub mod check;
pub mod failover;
pub mod faults;
pub mod history;
mod invariant;
pub mod list_append;
pub mod timeline;
pub mod workload;

pub use invariant::Promise;

use std::time::{Duration, SystemTime, UNIX_EPOCH};
use witan_types::{Account, ChainId, Op, SecretKey, SignedTransaction, Transaction};

/// Returns the wall-clock time in Unix milliseconds.
pub fn unix_ms() -> u64 {
    millis(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// Converts to whole milliseconds, the RPC API's unit of time.
pub fn millis(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Converts to whole microseconds, saturating.
pub fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX)
}

/// Signs a transaction without preconditions.
pub fn sign(
    chain: ChainId,
    key: &SecretKey,
    salt: u64,
    expires_at_ms: u64,
    ops: Vec<Op>,
) -> SignedTransaction {
    Transaction { chain, signer: Account(key.public()), salt, expires_at_ms, checks: Vec::new(), ops }
        .sign(key)
}

/// Builds the slot map from the result of `shard_list`.
pub fn slot_map(shards: &[witan_rpc::ShardView]) -> witan_ledger::SlotMap {
    let ranges =
        shards.iter().flat_map(|shard| shard.slots.iter().map(|it| (it.first..=it.last, shard.group)));
    let owners: std::collections::BTreeMap<u16, witan_types::GroupId> =
        ranges.flat_map(|(slots, group)| slots.map(move |slot| (slot, group))).collect();
    witan_ledger::SlotMap::from_fn(|slot| owners.get(&slot).copied().unwrap_or(witan_types::GroupId::ROOT))
}
