//! Self-checking workloads that drive a network through its public RPC API while faults may be
//! active.
//!
//! - [`Bank`] transfers amounts between accounts. It records snapshots of the total, which must
//!   never change, and audits the final balances against the committed transfers.
//! - [`run_lists`] appends to and reads lists, then checks the recorded history for strict
//!   serializability.
//!
//! Both submit through [`see_through`], a client with failover. It resends the same signed bytes to
//! one node after another until it learns the outcome or reaches its deadline. The transaction id
//! stays the same, so a retry cannot execute twice. A [`Fate`] distinguishes a definite rejection
//! from an unknown outcome.
//!
//! [`Reach`] abstracts the connection to a node: HTTP, WebSocket or a test fake.

mod bank;
mod lists;
mod submit;

pub use bank::{Bank, BankPlan, BankReport, Snapshot};
pub use lists::{ListsPlan, ListsReport, run_lists};
pub use submit::{Fate, Journey, Patience, Reach, look_up, see_bytes_through, see_through};
